//! The work of `baton maintain` that does not depend on `self_heal`.

pub(crate) mod absent_peer;
pub(crate) mod fallback;
pub(crate) mod fence_check;
