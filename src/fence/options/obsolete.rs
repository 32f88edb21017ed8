//! Options that are accepted and have no effect, so that existing configurations stay valid. None of them can fail a fencing.

use super::{FenceOption, Kind, Values};

const SQL_FENCE: &str = "Ignored: the SQL fence was removed, and nodes are fenced only by powering them off";

pub(super) const OPTIONS: &[FenceOption] = &[
    FenceOption::new(
        "method",
        Kind::Select("method", &["onoff", "cycle"]),
        "Ignored: a reboot always verifies power-off before it powers on",
    )
    .default("onoff")
    .short('m'),
    FenceOption::new(
        "missing_as_off",
        Kind::Boolean,
        "Ignored: a plug that the device does not know never counts as off",
    ),
    FenceOption::new(
        "disable_timeout",
        Kind::Text("true/false"),
        "Ignored: every wait has a time limit",
    ),
    FenceOption::new("sql_fence", Kind::Boolean, SQL_FENCE),
    FenceOption::new("sql_fence_user", Kind::Text("name"), SQL_FENCE),
    FenceOption::new("sql_fence_password_file", Kind::Text("path"), SQL_FENCE),
    FenceOption::new("sql_fence_addresses", Kind::Text("map"), SQL_FENCE),
    FenceOption::new("sql_fence_port", Kind::Integer("port"), SQL_FENCE),
    FenceOption::new("sql_fence_timeout", Kind::Seconds, SQL_FENCE),
];

/// One warning for each option that asks for something.
pub(crate) fn warnings(values: &Values) -> Vec<String> {
    let mut warnings = Vec::new();
    for FenceOption {
        name, about, default, ..
    } in OPTIONS
    {
        let is_off = matches!(values.flag(name), Ok(false));
        if !is_off && values.text(name) != Some(default) {
            warnings.push(format!("remove option \"{name}\" from the fence device. {about}"));
        }
    }
    warnings
}
