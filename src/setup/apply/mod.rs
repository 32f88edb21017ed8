//! Carries out a plan. [`executor`] runs on the node where the command was entered, and the rest on the node that changes.

mod configure;
mod drill;
pub(super) mod executor;
mod fencing_levels;
mod files;
mod first_election;
mod footprint;
pub(super) mod host;
pub(super) mod journal;
mod pacemaker;
pub(super) mod restored;
