//! One tab of a headless Chromium, controlled through the DevTools protocol on a pipe.

use std::io::{BufRead, BufReader, Write};
use std::os::unix::process::CommandExt;
use std::process::{Child, ChildStdout, Stdio};
use std::sync::mpsc::{self, Receiver};

use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use serde_json::{Value, json};

use super::*;

/// Chromium reads from descriptor 3 and writes to 4. It resolves no name, and so reaches nothing but the given address.
const CHROMIUM: &str = r#"exec "$0" --headless --no-sandbox --disable-gpu --remote-debugging-pipe --user-data-dir="$1" --no-first-run \
    --no-proxy-server --disable-background-networking --disable-component-update --disable-extensions --hide-scrollbars \
    --host-resolver-rules="MAP * ~NOTFOUND, EXCLUDE $2" about:blank 3<&0 4>&1 </dev/null >/dev/null 2>&1"#;

pub(super) struct Browser {
    process: Child,
    answers: Receiver<Vec<u8>>,
    session: Option<Value>,
    last_id: u64,
    _profile: tempfile::TempDir,
}

impl Drop for Browser {
    fn drop(&mut self) {
        let _ = killpg(Pid::from_raw(self.process.id().cast_signed()), Signal::SIGKILL);
        let _ = self.process.wait();
    }
}

/// Reads in a thread, so that a call can time out. Chromium keeps running without answering if the tab's process is killed.
fn read_messages(pipe: ChildStdout) -> Receiver<Vec<u8>> {
    let (sender, receiver) = mpsc::channel();
    std::thread::spawn(move || {
        for message in BufReader::new(pipe).split(0) {
            if sender.send(message.unwrap()).is_err() {
                break;
            }
        }
    });
    receiver
}

impl Browser {
    pub(super) fn open(authority: &str) -> Browser {
        let profile = support::scratch();
        let (ip, _) = authority.split_once(':').unwrap();
        let mut command = Command::new("sh");
        command
            .args(["-c", CHROMIUM])
            .arg(support::program("chromium", "chromium"))
            .arg(profile.path())
            .arg(ip);
        let mut process = command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .process_group(0)
            .spawn()
            .unwrap();
        let mut browser = Browser {
            answers: read_messages(process.stdout.take().unwrap()),
            process,
            session: None,
            last_id: 0,
            _profile: profile,
        };
        let tab = browser.call("Target.createTarget", json!({"url": format!("http://{authority}/")}));
        let attached = browser.call(
            "Target.attachToTarget",
            json!({"targetId": tab["targetId"], "flatten": true}),
        );
        browser.session = Some(attached["sessionId"].clone());
        browser
    }

    pub(super) fn call(&mut self, method: &str, parameters: Value) -> Value {
        self.last_id += 1;
        let mut request = json!({"id": self.last_id, "method": method, "params": parameters});
        if let Some(session) = &self.session {
            request["sessionId"] = session.clone();
        }
        write!(self.process.stdin.as_ref().unwrap(), "{request}\0").unwrap();
        loop {
            let received = self.answers.recv_timeout(support::wait::scaled(TIMEOUT));
            let bytes = received.unwrap_or_else(|error| panic!("Chromium did not answer {method}: {error}"));
            let mut answer: Value = serde_json::from_slice(&bytes).unwrap();
            if answer["id"] == self.last_id {
                return answer["result"].take();
            }
        }
    }

    /// The value of a JavaScript expression; null while the page is loading.
    pub(super) fn evaluate(&mut self, expression: &str) -> Value {
        self.call(
            "Runtime.evaluate",
            json!({"expression": expression, "returnByValue": true}),
        )["result"]["value"]
            .take()
    }
}
