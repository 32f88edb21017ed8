//! The shipped HAProxy configuration on n1, with a writing and a reading client that note every answer and every error.

use super::*;

/// Arguments: a port and a statement, in which N is the number of the attempt.
const CLIENT: &str = r#"
    client=$(command -v mariadb || command -v mysql)
    number=1000000
    while [ -e /tmp/proxied ]; do
        number=$((number + 1))
        answer=$($client --connect-timeout=2 --user=app --password=app --host=127.0.0.1 --port="$1" --skip-column-names shop \
            --execute "$(echo "$2" | sed "s/ N)/ $number)/"); SELECT @@hostname" 2>&1 | grep -v Warning | tail -n 1)
        echo "$number $answer" >>"/tmp/port-$1"
        sleep 0.2
    done"#;
const WRITES: u16 = 3307;
const READS: u16 = 3308;

pub(super) struct Proxy<'a>(&'a Nodes);

impl<'a> Proxy<'a> {
    /// n1 is the primary.
    pub(super) fn start(nodes: &'a Nodes) -> Proxy<'a> {
        nodes.sql("n1", "CREATE TABLE shop.proxied (id INT PRIMARY KEY)");
        nodes.type_there(&format!(
            "set -e; {INSTALL} haproxy
            sed \"s/192.0.2/$NET/\" /usr/share/baton/haproxy.cfg >/etc/haproxy/haproxy.cfg; systemctl restart haproxy
            touch /tmp/proxied; cat >/tmp/proxied.sh <<'END'\n{CLIENT}\nEND"
        ));
        // HAProxy takes a server for healthy until its first check.
        nodes.until("n1", "journalctl --unit haproxy | grep 'primary/n2 is DOWN' && journalctl --unit haproxy | grep 'replicas/n1 is DOWN'");
        let proxy = Proxy(nodes);
        for (port, statement, server) in [(WRITES, "INSERT INTO proxied VALUES ( N)", "n1"), (READS, "DO 0", "n2")] {
            nodes.type_there(&format!(
                "setsid sh /tmp/proxied.sh {port} '{statement}' >/dev/null 2>&1 &"
            ));
            proxy.await_server(port, server);
        }
        proxy
    }

    fn await_server(&self, port: u16, server: &str) {
        self.0
            .until("n1", &format!("tail -n 1 /tmp/port-{port} | grep ' {server}$'"));
    }

    /// Each attempt's number, and the server that answered or the error.
    fn attempts(&self, port: u16) -> Vec<(String, String)> {
        let text = self.0.type_there(&format!("cat /tmp/port-{port}"));
        let lines = text.lines().map(|line| line.split_once(' ').unwrap());
        lines
            .map(|(number, answer)| (number.to_owned(), answer.to_owned()))
            .collect()
    }

    /// Who answered, with one `error` for each run of errors.
    fn course(&self, port: u16) -> String {
        let attempts = self.attempts(port);
        let answers = attempts
            .iter()
            .map(|(_, answer)| if answer.len() == 2 { answer } else { "error" });
        let mut answers = Vec::from_iter(answers);
        let errors = answers.iter().filter(|answer| **answer == "error").count();
        eprintln!("HAProxy port {port}: {errors} errors in {} attempts", answers.len());
        answers.dedup();
        answers.join(" ")
    }

    /// n1's server was killed, and is a replica again. Writes fail during the failover only, and none goes to a replica.
    pub(super) fn check_failover(&self) {
        self.await_server(WRITES, "n2");
        self.await_server(READS, "n1");
        let (writes, reads) = (self.course(WRITES), self.course(READS));
        assert!(["n1 error n2", "n1 n2"].contains(&writes.as_str()), "{writes}");
        // A returning replica restarts its receiver to turn on semi-sync, so it may come and go once more.
        assert!(reads.starts_with("n2") && reads.contains("n1"), "{reads}");
        self.0.until(
            "n1",
            &format!("[ $(tail -n 10 /tmp/port-{READS} | grep -c ' n1$') = 10 ]"),
        );
        let attempts = self.attempts(WRITES);
        let stored = self.0.sql("n2", "SELECT id FROM shop.proxied");
        for (number, answer) in attempts {
            assert!(!answer.contains("read-only"), "{answer}");
            assert!(answer.len() != 2 || stored.contains(&number), "row {number} is lost");
        }
    }

    /// The only replica is broken.
    pub(super) fn check_reads_fall_back_to(&self, primary: &str) {
        self.await_server(READS, primary);
        self.0.type_there("rm /tmp/proxied");
    }
}
