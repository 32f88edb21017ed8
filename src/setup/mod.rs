//! `baton setup`, `add` and `remove`: gather [`facts`] on all nodes, make a [`plan`], and [`apply`] it.
//!
//! The plan is one list of typed steps. The confirmation, the dry run, the execution and the rollback all read that list. Every
//! step can be repeated, so the same command resumes after an interruption.

mod adoption;
mod apply;
mod build;
mod cloud;
mod connectivity;
mod distribute;
mod facts;
mod fence_suggestions;
mod monitoring;
mod names;
mod newer_server;
mod options;
mod passwords;
mod plan;
mod profile;
mod prompts;
mod remove;
mod secrets;
mod session;
mod shared_files;
mod spec;
mod task;
mod timing;
mod vips;

pub(crate) use apply::host::restore_hosts;
pub(crate) use build::{add, setup};
pub(crate) use distribute::{apply_config, renew_certificates};
pub(crate) use monitoring::{remove_alerts, set_alerts};
pub(crate) use options::{AddOptions, SetupOptions};
pub(crate) use passwords::change_passwords;
pub(crate) use profile::change_timing;
pub(crate) use remove::{remove_all, remove_node};
pub(crate) use task::{run_copy, serve_task};
pub(crate) use timing::Timing;
