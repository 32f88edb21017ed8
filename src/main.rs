//! baton passes the write role of a replicated MySQL or MariaDB server between nodes under Pacemaker.
//!
//! One binary with several entry points (see [`applet`]):
//! - [`ocf`] is the contract of an OCF resource agent, [`cluster`] is Pacemaker as a store, [`sys`] is the machine;
//! - [`mysql`], [`floating_ip`] and [`fence`] are the three agents, independent of each other;
//! - [`cli`] is the `baton` command, built on [`health`], [`operations`], [`setup`] and [`remote`];
//! - [`services`] has the resident processes: the observer for [`alerts`] and [`serve`], self-healing, and backups.
//!
//! Each agent observes, decides (pure), acts, and observes again. docs/architecture.md has the map and the invariants.

#![warn(clippy::dbg_macro, clippy::todo)]
// Tests may panic, and may be long.
#![cfg_attr(not(test), warn(clippy::panic, clippy::unreachable))]

mod alerts;
mod applet;
mod cli;
mod cloud;
mod cluster;
mod code;
mod context;
mod error;
mod fence;
mod fence_device;
mod floating_ip;
mod format;
mod health;
mod keys;
mod mysql;
mod ocf;
mod operations;
mod output;
#[cfg(test)]
mod parser_tests;
mod platform;
mod product;
mod recorder;
mod redact;
mod remote;
mod serve;
mod services;
mod setup;
mod sys;
mod xml;

use std::process::ExitCode;

fn main() -> ExitCode {
    std::panic::set_hook(Box::new(|panic| {
        ocf::exit_reason(&format!("internal error, please report it: {panic}"));
        std::process::exit(ocf::OcfCode::ErrGeneric.number().into());
    }));
    // Not args(), which panics at an argument that is not text; Pacemaker may add arguments, and they are ignored.
    let arguments = std::env::args_os().map(|argument| argument.to_string_lossy().into_owned());
    applet::run(arguments.collect())
}
