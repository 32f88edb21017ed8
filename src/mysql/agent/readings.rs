//! The diagnostic action `observe [NODE]`: prints what the agent reads from a server, as JSON. The format is not stable.

use std::io::Write;
use std::process::ExitCode;

use serde_json::{Value, json};

use crate::error::Result;
use crate::mysql::config::{Config, PARAMS};
use crate::mysql::server::{connect, observe};
use crate::ocf::env::{Context, Env};

pub(crate) const ACTION: &str = "observe";

/// Reads the server of `peer` with the replication user, or the local server with the admin user.
pub(crate) fn main(peer: Option<&String>) -> ExitCode {
    match read(peer) {
        Ok(readings) if writeln!(std::io::stdout(), "{readings:#}").is_ok() => ExitCode::SUCCESS,
        Ok(_) => ExitCode::FAILURE,
        Err(error) => {
            crate::ocf::exit_reason(&error.to_string());
            ExitCode::FAILURE
        }
    }
}

fn read(peer: Option<&String>) -> Result<Value> {
    let context = Context::new(Env::from_process(), PARAMS)?;
    let config = Config::from(&context)?;
    if let Some(peer) = peer {
        return Ok(json!(observe::remote(&config, peer, config.hang_timeout)?));
    }
    let mut database = connect::local(&config, config.hang_timeout)?;
    let mut readings = json!(database.observe()?);
    readings["applier_lock"] = json!(database.lock_blocking_applier()?);
    readings["prepared_transactions"] = json!(database.prepared_transactions()?);
    readings["accounts_that_may_write"] = json!(database.accounts_that_may_write()?);
    Ok(readings)
}
