//! What an administrator types on a node, in a cluster whose configuration has the resource of a call.

use std::fmt::Write as _;
use std::io::Write as _;
use std::path::Path;
use std::process::Command;

use tempfile::NamedTempFile;

use super::{Call, Ended, link, run};

impl Call {
    /// Runs `baton` with these words, on the machine that [`Call::on_machine`] made.
    pub fn typed(&self, words: &[&str]) -> Ended {
        run(self.typed_command(words))
    }

    /// The same command, for a caller that starts it in the background.
    pub fn typed_command(&self, words: &[&str]) -> Command {
        let (_, tools) = self.environment.iter().find(|(name, _)| name == "HA_SBIN_DIR").unwrap();
        // A service on this node may be reading the configuration.
        let mut cib = NamedTempFile::new_in(tools).unwrap();
        let members = std::fs::read_to_string(Path::new(tools).join("../../members"));
        let configuration = self.configuration(members.as_deref().unwrap_or("n1 n2 n3"));
        cib.write_all(configuration.as_bytes()).unwrap();
        cib.persist(Path::new(tools).join("cib.xml")).unwrap();
        let mut call = self.clone();
        let agent = call.prefix.pop().unwrap();
        let machine = Path::new(&agent).parent().unwrap();
        let baton = machine.join("baton");
        if !baton.exists() {
            link(machine, "baton");
        }
        call.prefix.push(baton.into());
        call.arguments = words.iter().map(Into::into).collect();
        call.command()
    }

    fn configuration(&self, members: &str) -> String {
        let escaped = |value: &str| value.replace('&', "&amp;").replace('"', "&quot;").replace('<', "&lt;");
        let mut parameters = String::new();
        for (name, value) in &self.environment {
            let name = name
                .strip_prefix("OCF_RESKEY_")
                .filter(|name| !name.starts_with("CRM_meta"));
            if let Some(name) = name {
                write!(parameters, r#"<nvpair name="{name}" value="{}"/>"#, escaped(value)).unwrap();
            }
        }
        let mut nodes = String::new();
        for member in members.split_whitespace() {
            write!(nodes, r#"<node uname="{member}"/>"#).unwrap();
        }
        let id = self.instance();
        format!(
            r#"<cib><configuration><nodes>{nodes}</nodes><resources>
            <clone id="{id}-clone"><meta_attributes><nvpair name="promotable" value="true"/></meta_attributes>
            <primitive id="{id}" class="ocf" provider="baton" type="mysql"><instance_attributes>{parameters}
            </instance_attributes></primitive></clone></resources></configuration></cib>"#
        )
    }
}
