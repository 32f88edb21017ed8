//! Reconciles the MySQL plugins that baton loads with those that the server has already.

use super::daemon;
use crate::mysql::config::Config;
use crate::ocf::log;
use crate::sys::deadline::Deadline;

/// The semi-synchronous plugins from before 8.0.26 conflict with the current ones: if both are loaded, neither starts. These
/// options disable them, whether an option file or `mysql.plugin` names them. Their settings in option files stay valid.
const DISABLE_OLD: [&str; 2] = ["--loose-rpl-semi-sync-master=OFF", "--loose-rpl-semi-sync-slave=OFF"];

/// Disables the old plugins, and drops the launch options that would load a library twice, which the server logs as an error.
pub(super) fn reconcile(options: &mut Vec<String>, config: &Config, deadline: Deadline) {
    options.extend(DISABLE_OLD.map(str::to_owned));
    match daemon::configured_options(config, deadline) {
        Ok(printed) => {
            for library in libraries(&printed) {
                options.retain(|option| option.strip_prefix("--plugin-load-add=") != Some(library));
            }
        }
        // The launch reports what is wrong with the option files.
        Err(error) => log::debug(&format!("cannot list the configured plugins: {error}")),
    }
}

/// The libraries that these options load. `plugin-load` replaces the list, `plugin-load-add` extends it.
fn libraries(options: &str) -> Vec<&str> {
    let mut libraries = Vec::new();
    for option in options.split_whitespace() {
        let (name, list) = option.split_once('=').unwrap_or((option, ""));
        match name.replace('_', "-").as_str() {
            "--plugin-load" | "--loose-plugin-load" => libraries.clear(),
            "--plugin-load-add" | "--loose-plugin-load-add" => {}
            _ => continue,
        }
        for entry in list.split([';', ':']) {
            libraries.push(entry.split_once('=').map_or(entry, |(_plugin, library)| library));
        }
    }
    libraries
}

/// The lines of an error log without the errors about a plugin that was loaded twice. These are harmless, and cannot be avoided
/// for a plugin in `mysql.plugin`: only a running server can read that table.
pub(super) fn without_duplicate_loads(log: &str) -> Vec<&str> {
    let mut lines = Vec::new();
    let mut follows_duplicate = false;
    for line in log.lines() {
        let is_duplicate = line.contains("] Function '") && line.contains("' already exists");
        let is_consequence = follows_duplicate && line.contains("Couldn't load plugin named");
        if !is_duplicate && !is_consequence {
            lines.push(line);
        }
        follows_duplicate = is_duplicate;
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn plugin_load_replaces_the_list_and_plugin_load_add_extends_it() {
        let options = "--plugin_load_add=a.so --plugin-load=b=b.so;c.so --port=1 --loose_plugin_load_add=d.so";
        assert_eq!(libraries(options), ["b.so", "c.so", "d.so"]);
    }
}
