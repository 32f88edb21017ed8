//! The options that a program reads from its option files, as that program lists them with `--print-defaults`.

use serde::{Deserialize, Serialize};

/// Names and values, in the order in which they are read. The values may be passwords.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Configured(Vec<(String, String)>);

impl Configured {
    /// Parses `--name=value --name`. Text before the first option is ignored.
    pub(crate) fn parse(printed: &str) -> Configured {
        let line = format!(" {}", printed.replace('\n', " "));
        let mut options = Vec::new();
        for option in line.split(" --").skip(1) {
            let (name, value) = option.split_once('=').unwrap_or((option, ""));
            options.push((canonical(name.trim()), value.trim().to_owned()));
        }
        Configured(options)
    }

    /// The value that takes effect; empty for an option without a value.
    pub(crate) fn get(&self, name: &str) -> Option<&str> {
        let name = canonical(name);
        self.iter().rfind(|(known, _)| *known == name).map(|(_, value)| value)
    }

    /// Like [`Configured::get`], but none for an option without a value.
    pub(crate) fn value(&self, name: &str) -> Option<&str> {
        self.get(name).filter(|value| !value.is_empty())
    }

    pub(crate) fn has(&self, name: &str) -> bool {
        self.get(name).is_some()
    }

    pub(crate) fn iter(&self) -> impl DoubleEndedIterator<Item = (&str, &str)> {
        self.0.iter().map(|(name, value)| (name.as_str(), value.as_str()))
    }

    /// The options after the last one with this name; none if there is no such option.
    pub(crate) fn after(&self, name: &str) -> Option<Configured> {
        let position = self.0.iter().rposition(|(known, _)| known == name)?;
        Some(Configured(self.0[position + 1..].to_vec()))
    }

    /// The option that contradicts a setting, as it would be written in a file.
    pub(crate) fn contradicts(&self, name: &str, wanted: &str) -> Option<String> {
        let name = canonical(name);
        for (option, value) in self.iter().rev() {
            if option.strip_prefix("skip_").or(option.strip_prefix("disable_")) == Some(&name) {
                return Some(option.to_owned());
            }
            // These extend a list, or are where the wanted value comes from.
            let is_harmless = ["plugin_load_add", "ignore_db_dirs", "log_bin"].contains(&option);
            let is_on = wanted == "ON" && ["", "1"].contains(&value);
            if option == name {
                return (!is_harmless && !is_on && !value.eq_ignore_ascii_case(wanted))
                    .then(|| format!("{name} = {value}"));
            }
        }
        None
    }
}

impl std::fmt::Debug for Configured {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_list().entries(self.iter().map(|(name, _)| name)).finish()
    }
}

pub(super) fn canonical(name: &str) -> String {
    name.replace('-', "_").trim_start_matches("loose_").to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_value_counts_under_any_spelling() {
        let printed = "mysqld would have been started with the following arguments:\n\
                       --server-id=1 --datadir=/srv/my data --skip-name-resolve --loose_server_id=7 \n";
        let options = Configured::parse(printed);
        assert_eq!(options.get("server_id"), Some("7"));
        assert_eq!(options.get("datadir"), Some("/srv/my data"));
        assert_eq!(options.value("skip_name_resolve"), None);
        assert!(options.has("skip_name_resolve") && !options.has("port"));
    }

    #[test]
    fn only_a_different_value_contradicts_a_setting() {
        let found = |printed: &str, name: &str| Configured::parse(printed).contradicts(name, "ON");
        assert_eq!(found("--skip-log-bin --log-bin=x.log", "log_bin"), None);
        assert_eq!(found("--log_bin=x --skip-log-bin", "log_bin").unwrap(), "skip_log_bin");
        assert_eq!(found("--gtid-mode=on --port=1", "gtid_mode"), None);
        assert_eq!(found("--gtid-mode=OFF", "gtid_mode").unwrap(), "gtid_mode = OFF");
    }
}
