//! The node attribute that tells location rules where applications may read.

use super::Cluster;
use super::configuration::{Configuration, Resource};
use super::published::Published;
use crate::error::Result;
use crate::ocf::log;

/// Set only if a constraint uses it: each change of an attribute makes Pacemaker recalculate, which delays a failover.
pub(crate) const DEFAULT: &str = "readable";
/// The cache key for whether one does. It cannot be the name of an attribute.
const IS_USED: &str = "a constraint uses readable";

/// The attribute that the agent of this database sets.
pub(crate) fn attribute(database: &Resource) -> &str {
    let configured = database.parameters.get("reader_attribute");
    configured
        .filter(|name| !name.is_empty())
        .map_or(DEFAULT, String::as_str)
}

/// Makes this node's next monitor check again whether a constraint uses the default attribute.
pub(crate) fn recheck(database: &Resource) -> Result<()> {
    Published::load(&database.id).forget(IS_USED)
}

impl Cluster {
    /// `configured` is the value of the parameter `reader_attribute`.
    pub(crate) fn set_reader_attribute(&self, configured: Option<&str>, value: &str) -> Result<()> {
        match configured {
            Some(name) => self.set_attribute(name, value),
            None if self.default_is_used() => self.set_attribute(DEFAULT, value),
            None => Ok(()),
        }
    }

    fn default_is_used(&self) -> bool {
        let mut cache = Published::load(&self.resource);
        for used in [true, false] {
            if cache.has(IS_USED, Some(&used.to_string())) {
                return used;
            }
        }
        let configuration = match Configuration::ask(&self.tools) {
            Ok(configuration) => configuration,
            Err(error) => {
                log::debug(&format!("cannot check whether {IS_USED}: {error}"));
                return false;
            }
        };
        let mut expressions = configuration
            .constraints()
            .iter()
            .flat_map(|constraint| constraint.all("expression"));
        let used = expressions.any(|expression| expression.text("attribute") == DEFAULT);
        // Without the cache, the next monitor asks again.
        let _ = cache.store(IS_USED, Some(&used.to_string()));
        used
    }
}
