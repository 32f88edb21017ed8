//! The work of `baton maintain`.

pub(crate) mod absent_peer;
pub(crate) mod fallback;
pub(crate) mod fence_check;
pub(crate) mod heal;
pub(crate) mod report;
pub(crate) mod warmup;
