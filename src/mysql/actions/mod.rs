//! What Pacemaker calls: one file per action. After acting, an action looks at the server again and compares.

pub(super) mod demote;
pub(super) mod monitor;
pub(super) mod notify;
pub(super) mod promote;
pub(super) mod reload;
pub(super) mod start;
pub(super) mod stop;
pub(super) mod unreadable;
pub(super) mod validate;
