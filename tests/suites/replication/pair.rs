//! A cluster of two, where a failover depends on one replica alone.

use support::family::family;
use support::server::{SOON, Server};
use support::{Ended, eventually};

use crate::lab::{Lab, N1, N2};

impl Lab {
    /// n1 is primary, n2 acknowledges, both have rows 1 to 5, and both agents have sampled that.
    pub(crate) fn pair() -> Lab {
        Lab::pair_of(|server| server)
    }

    pub(crate) fn pair_of(prepare: impl Fn(Server) -> Server) -> Lab {
        let lab = Lab::starting(&[N1, N2], prepare);
        lab.transition().promote(N1).carry_out();
        lab.write_rows(2..=5);
        lab.same_rows(&[N1, N2]);
        lab.monitor(N1).expect(8);
        lab.monitor(N2).expect(0);
        lab
    }

    pub(crate) fn write_rows(&self, ids: impl Iterator<Item = u64>) {
        ids.for_each(|id| self.write(N1, id));
    }

    /// Commits a row in a transaction that looks like one of the server with this id.
    pub(crate) fn write_as(&self, node: usize, server_id: &str, id: u64) {
        let own = self.server(node).ask("SELECT @@server_id");
        self.server(node).ask(&format!("SET GLOBAL server_id={server_id}"));
        self.write(node, id);
        self.server(node).ask(&format!("SET GLOBAL server_id={own}"));
    }

    pub(crate) fn ids(&self, node: usize) -> Vec<u64> {
        self.rows(node).into_keys().collect()
    }

    /// Kills the primary's server. Its node stays up, so its agent still runs.
    pub(crate) fn kill_primary(&self) {
        self.server(N1).crash();
        self.transition().demote(N1).stop(&[N1]).close();
        self.await_disconnect();
    }

    /// Kills the primary's server, and runs no further action on its node.
    pub(crate) fn power_off_primary(&self) {
        self.server(N1).crash();
        self.primary.set(None);
        self.set_active([false, true, false]);
        self.await_disconnect();
    }

    fn await_disconnect(&self) {
        eventually("the replica's disconnect", SOON, || {
            (self.status(N2, family().receiver) != "Yes").then_some(())
        });
    }

    pub(crate) fn promote_replica(&self) -> Ended {
        self.transition().promote(N2).report_positions().try_promote()
    }

    /// What `baton accept-loss` sets must give the replica a promotion score, and let the promotion succeed.
    #[track_caller]
    pub(crate) fn accept_loss(&self) {
        self.set_option("accept-loss", "1");
        let monitor = self.monitor(N2);
        assert!(self.score(N2).is_some(), "{monitor:#?}");
        self.promote_replica().expect(0);
        assert_eq!(self.monitor(N2).code, 8);
    }

    /// Whether `baton history` says of the last promotion that nothing was lost.
    pub(crate) fn is_proven(&self) -> bool {
        self.epoch().contains(r#""proven":true"#)
    }
}
