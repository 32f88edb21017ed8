//! What Pacemaker calls: one file per action. After acting, an action looks at the server again and compares.

pub(crate) mod demote;
pub(crate) mod monitor;
pub(crate) mod notify;
pub(crate) mod promote;
pub(crate) mod reload;
pub(crate) mod start;
pub(crate) mod stop;
pub(crate) mod undemoted;
pub(crate) mod unreadable;
pub(crate) mod validate;
