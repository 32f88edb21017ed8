//! Defers the signals that would interrupt a command.

use nix::sys::signal::{SigSet, Signal};

use crate::error::{Error, Result};

/// Ctrl-C, a closed terminal and SIGTERM take effect only after this value is dropped.
pub(crate) struct SignalGuard(SigSet);

impl SignalGuard {
    pub(crate) fn new() -> Result<SignalGuard> {
        let signals = SigSet::from_iter([Signal::SIGINT, Signal::SIGHUP, Signal::SIGTERM]);
        signals
            .thread_block()
            .map_err(|errno| Error::os("blocking signals", errno))?;
        Ok(SignalGuard(signals))
    }
}

impl Drop for SignalGuard {
    fn drop(&mut self) {
        let _ = self.0.thread_unblock();
    }
}
