//! What an administrator sees: text on stdout, in 80 columns, with colour on a terminal only; and confirmation prompts.

use std::io::{BufRead, IsTerminal, Write};
use std::os::fd::AsFd;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::{Duration, Instant};

use nix::poll::{PollFd, PollFlags, PollTimeout, poll};

use crate::error::{Error, Result};
use crate::ocf::env::Env;
use crate::sys::signals::SignalGuard;

const WIDTH: usize = 80;
const CLEAR_LINE: &str = "\r\x1b[K";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Colour {
    Bold,
    Green,
    Yellow,
    Red,
}

/// Colours a text if stdout is a terminal and `NO_COLOR` is not set.
pub(crate) fn paint(colour: Colour, text: &str) -> String {
    let wanted = Env::from_process().get("NO_COLOR").is_none_or(str::is_empty);
    if !wanted || !std::io::stdout().is_terminal() {
        return text.to_owned();
    }
    let code = match colour {
        Colour::Bold => "1",
        Colour::Green => "32",
        Colour::Yellow => "33",
        Colour::Red => "31",
    };
    format!("\x1b[{code}m{text}\x1b[0m")
}

/// Prints a line. Ignores write errors, so that a closed stdout does not stop a command halfway.
pub(crate) fn say(text: &str) {
    let mut stdout = std::io::stdout();
    let _ = writeln!(stdout, "{text}");
    let _ = stdout.flush();
}

/// Prints a line on stderr. Unlike `eprintln!`, this does not panic after a hangup.
pub(crate) fn warn(text: &str) {
    let _ = writeln!(std::io::stderr(), "{text}");
}

/// Whether the terminal or the pipe of stdout was closed.
pub(crate) fn has_lost_reader() -> bool {
    let stdout = std::io::stdout();
    let mut watched = [PollFd::new(stdout.as_fd(), PollFlags::empty())];
    poll(&mut watched, PollTimeout::ZERO).is_ok_and(|events| events > 0)
}

/// Clears the screen, if stdout is a terminal.
pub(crate) fn clear() {
    if std::io::stdout().is_terminal() {
        let _ = write!(std::io::stdout(), "\x1b[H\x1b[2J");
    }
}

/// Prints an important sentence, wrapped and in colour.
pub(crate) fn say_painted(colour: Colour, text: &str) {
    let lines = wrapped("", text);
    lines.lines().for_each(|line| say(&paint(colour, line)));
}

/// Prints a text, with `first` before its first line and as many spaces before the others.
pub(crate) fn say_wrapped(first: &str, text: &str) {
    say(&wrapped(first, text));
}

/// Replaces control characters with spaces. Some texts come from database clients, which must not be able to control the terminal.
pub(crate) fn printable(text: &str) -> String {
    text.replace(char::is_control, " ")
}

pub(crate) fn wrapped(first: &str, text: &str) -> String {
    let text = printable(text);
    let indent = " ".repeat(first.chars().count());
    let mut lines = vec![String::new()];
    for word in text.split_whitespace() {
        let line = lines.last().map_or(0, |line| line.chars().count());
        if line > 0 && indent.len() + line + 1 + word.chars().count() > WIDTH {
            lines.push(String::new());
        }
        if let Some(line) = lines.last_mut() {
            line.push_str(if line.is_empty() { "" } else { " " });
            line.push_str(word);
        }
    }
    format!("{first}{}", lines.join(&format!("\n{indent}")))
}

/// Prints rows in columns as wide as they need.
pub(crate) fn table(rows: &[Vec<String>]) {
    let columns = rows.iter().map(Vec::len).max().unwrap_or_default();
    let length = |row: &Vec<String>, column: usize| row.get(column).map_or(0, |cell| cell.chars().count());
    let widths: Vec<usize> = (0..columns)
        .map(|column| rows.iter().map(|row| length(row, column)).max().unwrap_or_default())
        .collect();
    for row in rows {
        let cells = row
            .iter()
            .zip(&widths)
            .map(|(cell, width)| format!("{:<width$}", printable(cell)));
        say(cells.collect::<Vec<_>>().join("  ").trim_end());
    }
}

/// Prints a line every few seconds until it is dropped, so that a long step does not look like a hang.
pub(crate) struct Ticker(mpsc::Sender<String>);

impl Ticker {
    pub(crate) fn start() -> Ticker {
        const INTERVAL: Duration = Duration::from_secs(10);
        let (sender, news) = mpsc::channel();
        let began = Instant::now();
        std::thread::spawn(move || {
            // Blocks signals in this thread, which would otherwise receive those that the main thread defers.
            let _signals = SignalGuard::new();
            let mut activity = "still working".to_owned();
            let mut due = INTERVAL;
            loop {
                match news.recv_timeout(due.saturating_sub(began.elapsed())) {
                    Ok(text) => activity = text,
                    Err(RecvTimeoutError::Disconnected) => return,
                    Err(RecvTimeoutError::Timeout) => {
                        let mut line = format!("    {} s: {}", began.elapsed().as_secs(), printable(&activity));
                        if std::io::stdout().is_terminal() {
                            // A progress bar may be on this line. While `ssh -t` runs, a newline does not return the cursor.
                            line = format!("{CLEAR_LINE}{line}\r");
                        }
                        say(&line);
                        // After two minutes, once a minute.
                        due = began.elapsed() + if due < 12 * INTERVAL { INTERVAL } else { 6 * INTERVAL };
                    }
                }
            }
        });
        Ticker(sender)
    }

    pub(crate) fn during<T>(work: impl FnOnce() -> T) -> T {
        let _ticker = Ticker::start();
        work()
    }

    /// Sets the activity that the next progress lines show.
    pub(crate) fn describe(&self, activity: String) {
        let _ = self.0.send(activity);
    }
}

/// A progress bar for a copy. It is shown only on a terminal.
pub(crate) struct Bar {
    title: String,
    began: Instant,
    shown: Option<Instant>,
}

impl Bar {
    pub(crate) fn new(title: &str) -> Bar {
        Bar {
            title: title.to_owned(),
            began: Instant::now(),
            shown: None,
        }
    }

    /// Shows that `done` of `total` bytes have arrived.
    pub(crate) fn show(&mut self, done: u64, total: u64) {
        /// The minimum time between two redraws.
        const INTERVAL: Duration = Duration::from_millis(200);
        const MIN_BYTES: u64 = 1_000_000;
        let is_due = self.shown.is_none_or(|shown| shown.elapsed() >= INTERVAL);
        // The first bytes are too few to estimate the rate.
        if is_due && done >= MIN_BYTES && std::io::stdout().is_terminal() {
            self.shown = Some(Instant::now());
            let line = bar(&self.title, done, total, self.began.elapsed());
            let _ = write!(std::io::stdout(), "\r{line}\x1b[K").and_then(|()| std::io::stdout().flush());
        }
    }

    /// Erases the bar. The total is an estimate, so a finished copy may still show time left.
    pub(crate) fn close(&self) {
        if self.shown.is_some() {
            let _ = write!(std::io::stdout(), "{CLEAR_LINE}").and_then(|()| std::io::stdout().flush());
        }
    }
}

fn bar(title: &str, done: u64, total: u64, time: Duration) -> String {
    const LENGTH: u64 = 15;
    let total = total.max(done).max(1);
    let millis = u64::try_from(time.as_millis()).unwrap_or(u64::MAX).max(1);
    let full = usize::try_from(done * LENGTH / total).unwrap_or_default();
    let rate = (done / millis * 1000).max(1);
    let left = (total - done) / rate;
    let left = if left < 100 {
        format!("{left} s")
    } else {
        format!("{} min", left.div_ceil(60))
    };
    let open = "-".repeat(usize::try_from(LENGTH).unwrap_or_default() - full);
    let done = size(done);
    let total = size(total);
    let rate = size(rate);
    format!(
        "{title}  [{}{open}]  {done} of {total}  {rate}/s  {left} left",
        "#".repeat(full)
    )
}

pub(crate) fn size(bytes: u64) -> String {
    match bytes {
        10_000_000_000.. => format!("{} GB", bytes / 1_000_000_000),
        _ => format!("{} MB", bytes / 1_000_000),
    }
}

/// Asks for yes or no.
pub(crate) fn agrees(question: &str) -> Result<bool> {
    let answer = ask(&format!("{question} [y/N] "), "--yes")?.to_ascii_lowercase();
    Ok(["y", "yes"].contains(&answer.as_str()))
}

/// Prompts for a word. `option` is the command-line option that replaces the prompt.
///
/// # Errors
/// When stdin is not a terminal. The error names the option to use instead.
pub(crate) fn ask(question: &str, option: &str) -> Result<String> {
    let stdin = std::io::stdin();
    if !stdin.is_terminal() {
        return Err(Error::State(format!(
            "cannot prompt because stdin is not a terminal: add {option}"
        )));
    }
    let mut stdout = std::io::stdout();
    let _ = write!(stdout, "{question}");
    let _ = stdout.flush();
    let mut answer = String::new();
    stdin
        .lock()
        .read_line(&mut answer)
        .map_err(|error| Error::os("reading the answer", error))?;
    Ok(answer.trim().to_owned())
}

/// A value as `--json` shows it.
pub(crate) fn to_json(value: &impl serde::Serialize) -> Result<String> {
    serde_json::to_string_pretty(value).map_err(|error| Error::State(format!("cannot write JSON: {error}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_texts_fit_the_screen_under_their_beginning() {
        let text = wrapped("n1  ", &"word ".repeat(40));
        assert!(text.lines().all(|line| line.chars().count() <= WIDTH), "{text}");
        assert!(text.lines().skip(1).all(|line| line.starts_with("    word")), "{text}");
        assert_eq!(wrapped("a ", "b"), "a b");
        assert_eq!(wrapped("", "b\x1b[2Jc"), "b [2Jc");
    }
}
