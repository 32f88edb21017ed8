//! The fake database: the statements that the acting code sends, each of them a call of its own.

use std::rc::Rc;
use std::time::Duration;

use super::node::observe;
use super::reply::{Fault, Outcome};
use super::server::{Applier, Receiver};
use super::stage::{Kind, Stage};
use super::words;
use super::world::World;
use crate::error::Result;
use crate::mysql::gtid::Position;
use crate::mysql::node::{Database, Source};
use crate::mysql::state::{ApplierWork, Server, Thread};

pub(super) struct FakeDatabase {
    pub(super) stage: Rc<Stage>,
}

impl FakeDatabase {
    fn run(&self, call: &'static str, words: &str, act: impl FnOnce(&mut World, usize)) -> Result<()> {
        self.run_unless(
            call,
            |_, _| false,
            |world, node| {
                if !words.is_empty() {
                    self.stage.say(|| words.to_owned());
                }
                act(world, node);
            },
        )
    }

    /// A statement; one that changes nothing is nothing that others could notice.
    fn run_unless(
        &self,
        call: &'static str,
        is_idle: impl FnOnce(&World, usize) -> bool,
        act: impl FnOnce(&mut World, usize),
    ) -> Result<()> {
        let node = self.stage.node;
        let kind = |world: &World| {
            if is_idle(world, node) {
                Kind::Private
            } else {
                Kind::Effect
            }
        };
        let act = |world: &mut World| -> Outcome<()> {
            observe(world, node)?;
            act(world, node);
            Ok(())
        };
        self.stage.call(call, kind, act)
    }
}

impl Database for FakeDatabase {
    fn observe(&mut self) -> Result<Server> {
        let node = self.stage.node;
        let look = |world: &mut World| observe(world, node).map(Box::new);
        self.stage.call("observe", |_| Kind::Look, look).map(|server| *server)
    }

    /// Only a node asks another one.
    fn observe_as_peer(&mut self) -> Result<Server> {
        self.observe()
    }

    fn accounts_that_may_write(&mut self) -> Result<Option<Vec<String>>> {
        Ok(Some(Vec::new()))
    }

    fn lock_blocking_applier(&mut self) -> Result<Option<String>> {
        Ok(None)
    }

    /// A replica that lags is in the middle of a long transaction.
    fn applier_work(&mut self) -> Result<Option<ApplierWork>> {
        let node = self.stage.node;
        let is_busy = |world: &mut World| {
            let server = &world.machines[node].server;
            Ok(server.lags
                && server
                    .channel
                    .as_ref()
                    .is_some_and(|channel| channel.applier == Applier::Running))
        };
        let is_busy = self.stage.call("applier's work", |_| Kind::Look, is_busy)?;
        Ok(is_busy.then_some(ApplierWork {
            age: Duration::MAX,
            rows: 0,
        }))
    }

    fn start_applier(&mut self) -> Result<()> {
        self.run("start applier", "starts its applier", |world, node| {
            world.server(node).start_applier();
        })
    }

    fn start_replication(&mut self) -> Result<()> {
        self.run("start replication", "starts its replication again", |world, node| {
            world.server(node).start_replication();
        })
    }

    fn stop_replication(&mut self) -> Result<()> {
        let is_stopped = |world: &World, node: usize| {
            world.machines[node].server.channel.as_ref().is_none_or(|channel| {
                channel.applier != Applier::Running && matches!(channel.receiver, Receiver::Stopped | Receiver::Refused)
            })
        };
        self.run_unless("stop replication", is_stopped, |world, node| {
            world.server(node).stop_replication();
        })
    }

    /// Nothing delays the stop of a fake.
    fn abort_workers(&mut self) -> Result<()> {
        Ok(())
    }

    /// A fake has one GTID domain.
    fn disable_workers(&mut self) -> Result<()> {
        Ok(())
    }

    fn stop_receiver(&mut self) -> Result<()> {
        self.run("stop receiver", "", |world, node| world.server(node).stop_receiver())
    }

    /// What is restored here has its position.
    fn adopt_position(&mut self, _position: &Position) -> Result<()> {
        Ok(())
    }

    fn follow(&mut self, _source: &Source<'_>) -> Result<()> {
        // [`LocalServer::follow`](crate::mysql::node::LocalServer) is faked as a whole.
        self.stage.call("follow", |_| Kind::Effect, |_| Err(Fault::Failed))
    }

    fn forget_source(&mut self) -> Result<()> {
        self.run("forget source", "", |world, node| world.server(node).channel = None)
    }

    fn enable_semi_sync(&mut self, acknowledgements: usize) -> Result<()> {
        self.run(
            "enable semi-sync",
            &words::waits_for(acknowledgements),
            |world, node| {
                let most = world.settings.most;
                let server = world.server(node);
                server.replica_enabled = false;
                server.semi_sync = Some(acknowledgements.min(most));
            },
        )
    }

    fn disable_semi_sync(&mut self) -> Result<()> {
        self.run("disable semi-sync", "waits for no replica", World::disable_semi_sync)
    }

    /// The switch, and where nothing is lost by it a new connection.
    fn set_acknowledging(&mut self, on: bool) -> Result<Server> {
        let words = if on {
            "starts to acknowledge"
        } else {
            "stops acknowledging"
        };
        self.run("switch acknowledging", words, |world, node| {
            world.server(node).replica_enabled = on
        })?;
        let server = self.observe()?;
        if let Some(channel) = &server.channel
            && channel.applier == Thread::Running
            && channel.receiver != Thread::Stopped
        {
            self.stop_receiver()?;
            self.run("start receiver", "", |world, node| world.server(node).start_receiver())?;
        }
        Ok(server)
    }

    fn enable_writes(&mut self) -> Result<()> {
        self.run("enable writes", "accepts writes", |world, node| {
            world.server(node).read_only = false;
            world.note_opening(node);
        })
    }

    fn allow_readers(&mut self) -> Result<()> {
        self.run_unless("allow readers", |_, _| true, |_, _| {})
    }

    fn run_events(&mut self, _on: bool) -> Result<()> {
        self.run_unless("run events", |_, _| true, |_, _| {})
    }

    fn prepared_transactions(&mut self) -> Result<usize> {
        Ok(0)
    }

    /// Nothing delays a fake.
    fn prepare_shutdown(&mut self) -> Result<()> {
        Ok(())
    }

    fn session(&self) -> u64 {
        1
    }

    fn make_read_only(&mut self, _limit: Duration) -> Result<()> {
        // Faked as a whole, too.
        self.stage.call("close", |_| Kind::Effect, |_| Err(Fault::Failed))
    }

    fn end_sessions(&mut self, _except: &[u64]) -> Result<()> {
        let nobody = |world: &World, node: usize| world.machines[node].server.waiting == 0;
        self.run_unless("end sessions", nobody, |world, node| world.server(node).end_waiting())
    }
}
