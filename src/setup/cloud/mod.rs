//! `--provider`: a cloud's API moves the virtual IP and fences the nodes.

pub(super) mod options;
pub(super) mod preflight;
pub(super) mod spec;
