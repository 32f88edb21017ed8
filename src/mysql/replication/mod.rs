//! What several actions do about replication: keep the list of ackers, acknowledge, follow a primary, ask the survivors.

pub(super) mod ackers;
pub(super) mod acknowledge;
pub(super) mod detached;
pub(super) mod follow;
pub(super) mod source;
pub(super) mod survivors;
