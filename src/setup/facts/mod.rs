//! What is true on each node before a command starts. Gathering facts changes nothing.

pub(super) mod node;
pub(super) mod ports;

pub(super) mod server_files;
