//! An application's statement with an emoji. While it runs, MySQL 9 refuses queries of `PROCESSLIST` and `INNODB_TRX`.

use mysql::Row;
use mysql::prelude::Queryable;

use super::eventually;
use super::server::{SOON, Server};

const STATEMENT: &str = "SELECT '🙂', SLEEP(600)";

/// It runs in a transaction without locks, until it is dropped.
pub struct EmojiStatement<'a> {
    server: &'a Server,
    session: u32,
}

impl EmojiStatement<'_> {
    pub fn start(server: &Server) -> EmojiStatement<'_> {
        let mut client = server.patient_root();
        let session = client.connection_id();
        client.query_drop("START TRANSACTION WITH CONSISTENT SNAPSHOT").unwrap();
        std::thread::spawn(move || client.query_drop(STATEMENT));
        let statement = EmojiStatement { server, session };
        eventually("the statement with an emoji", SOON, || {
            statement.is_running().then_some(())
        });
        statement
    }

    pub fn is_running(&self) -> bool {
        let sessions: Vec<Row> = self.server.root().query("SHOW PROCESSLIST").unwrap();
        sessions.iter().any(|row| {
            let state: Option<String> = row.get("State").unwrap();
            row.get("Id") == Some(self.session) && state.as_deref() == Some("User sleep")
        })
    }
}

impl Drop for EmojiStatement<'_> {
    fn drop(&mut self) {
        // The agent may have ended the session, or the server.
        if let Ok(mut root) = self.server.try_connect("root", None) {
            let _ = root.query_drop(format!("KILL {}", self.session));
        }
    }
}
