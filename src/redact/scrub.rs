//! Takes passwords and tokens out of a text that goes to somebody else. Rather too much than too little.

use std::path::Path;

use crate::cluster::configuration::Configuration;
use crate::redact::{REDACTED, is_public};
use crate::sys::files;

/// What the names of secrets contain.
const WORDS: [&str; 14] = [
    "passw",
    "passphrase",
    "secret",
    "token",
    "community",
    "credential",
    "api_key",
    "api-key",
    "apikey",
    "applicationkey",
    "hexadecimal",
    "filekey",
    "access_key",
    "sst_auth",
];
/// A setting with such a name says where something is, not what.
const PLACES: [&str; 4] = ["_file", "-file", "_path", "_dir"];
/// After these, a statement or an address carries a secret in a form of its own. The last two end the names of attributes that
/// quote rows.
const REST_IS_SECRET: [&str; 4] = ["identified ", "<recipient ", "-conflict-rows", "-alerts"];
/// Switches, and corosync's token, a time.
const HARMLESS: [&str; 10] = ["", "yes", "no", "on", "off", "true", "false", "0", "1", "***"];
/// A shorter one would take words out of every line.
const SHORTEST: usize = 4;

/// The secrets that this node knows. They go wherever they are.
pub(crate) struct Scrubber {
    /// Names and values, the longest value first: one may contain another.
    secrets: Vec<(String, String)>,
}

impl Scrubber {
    /// Reads the values of all resources' secret parameters, and the files that such parameters name.
    pub(crate) fn new(configuration: &Configuration) -> Scrubber {
        let mut secrets = Vec::new();
        for resource in configuration.resources() {
            let is_fence_device = resource.agent.starts_with("stonith:");
            for (name, value) in resource.parameters {
                if is_about_secret(&name) && is_place(&name) {
                    if let Ok(Some(bytes)) = files::read(Path::new(&value)) {
                        secrets.push(("password".to_owned(), String::from_utf8_lossy(&bytes).trim().to_owned()));
                    }
                } else if is_secret(&name) || is_fence_device && !is_public(&name, &value) {
                    secrets.push((name, value));
                }
            }
        }
        Scrubber::of(secrets)
    }

    pub(crate) fn of_fence_options(options: impl Iterator<Item = (String, String)>) -> Scrubber {
        Scrubber::of(options.filter(|(name, value)| !is_public(name, value)).collect())
    }

    fn of(mut secrets: Vec<(String, String)>) -> Scrubber {
        secrets.retain(|(_, value)| !HARMLESS.contains(&value.as_str()));
        secrets.sort_by_key(|(_, value)| std::cmp::Reverse(value.len()));
        Scrubber { secrets }
    }

    /// Replaces the known values only.
    pub(crate) fn hide_values(&self, text: &str) -> String {
        let mut text = text.to_owned();
        for (name, value) in &self.secrets {
            if value.len() >= SHORTEST {
                text = text.replace(value, REDACTED);
                continue;
            }
            for assignment in [format!("{name}=\"{value}\""), format!("{name}={value}")] {
                text = text.replace(&assignment, &format!("{name}={REDACTED}"));
            }
        }
        text
    }

    pub(crate) fn scrub(&self, text: &str) -> String {
        // In the ID of a CIB entry, the name is the last part.
        let is_known = |word: &str| {
            let mut prefixes = self.secrets.iter().filter_map(|(name, _)| word.strip_suffix(name));
            prefixes.any(|prefix| prefix.is_empty() || prefix.ends_with('-'))
        };
        let is_secret = |word: &str| is_secret(word) || is_known(word);
        let text = self.hide_values(text);
        let lines: Vec<String> = text.lines().map(|line| without_secrets(line, &is_secret)).collect();
        lines.join("\n") + "\n"
    }
}

fn is_place(name: &str) -> bool {
    PLACES.iter().any(|end| name.to_ascii_lowercase().ends_with(end))
}

fn is_about_secret(name: &str) -> bool {
    let lower = name.to_ascii_lowercase();
    WORDS.iter().any(|word| lower.contains(word))
}

pub(crate) fn is_secret(name: &str) -> bool {
    is_about_secret(name) && !is_place(name)
}

fn is_part_of_name(c: char) -> bool {
    c.is_alphanumeric() || c == '_' || c == '-'
}

/// A line without the values that stand behind the names of secrets. Where a value ends is not always known: then all the
/// rest of the line goes.
fn without_secrets(line: &str, is_secret: &dyn Fn(&str) -> bool) -> String {
    let lower = line.to_ascii_lowercase();
    let rest = REST_IS_SECRET
        .iter()
        .find_map(|word| Some(lower.find(word)? + word.len()));
    if let Some((kept, _)) = rest.and_then(|end| line.split_at_checked(end)) {
        return format!("{kept}{REDACTED}");
    }
    // In Pacemaker's configuration name and value are attributes, in any order.
    let named = line.split_once(" name=\"").and_then(|(_, rest)| rest.split_once('"'));
    if named.is_some_and(|(name, _)| is_secret(name)) {
        let after = |part: &str| {
            part.split_once('"')
                .map_or(String::new(), |(_, after)| format!("\"{after}"))
        };
        let mut parts = line.split("value=\"");
        let first = parts.next().unwrap_or_default().to_owned();
        return parts.fold(first, |kept, part| format!("{kept}value=\"{REDACTED}{}", after(part)));
    }
    // So are changes of it logged.
    if let Some((id, _)) = line.split_once("@value=")
        && id.split(|c| !is_part_of_name(c)).any(is_secret)
    {
        return format!("{id}@value={REDACTED}");
    }
    let mut end = 0;
    for piece in line.split_inclusive(|c| !is_part_of_name(c)) {
        let name = piece.trim_end_matches(|c| !is_part_of_name(c));
        let (before, behind) = line.split_at(end + name.len());
        end += piece.len();
        if is_secret(name) && has_value(name, behind) {
            return without_logins(&format!("{before}={REDACTED}"));
        }
    }
    without_logins(line)
}

/// `name=value`, `"name": "value"`, `--name value`.
fn has_value(name: &str, behind: &str) -> bool {
    let assigned = behind.trim_start_matches([' ', '"', '\'', ']', '`']);
    let is_option = name.starts_with("--") && behind.starts_with(' ');
    let value = assigned.trim_start_matches(['=', ':', ' ']);
    // "(using password: YES)"
    let value = value
        .split(')')
        .next()
        .unwrap_or_default()
        .trim_matches(['"', '\'', ',', ' ']);
    let value = value.to_ascii_lowercase();
    let is_time = name.to_ascii_lowercase().starts_with("token") && value.chars().all(|c| c.is_ascii_digit());
    (is_option || assigned.starts_with(['=', ':'])) && !HARMLESS.contains(&value.as_str()) && !is_time
}

/// `https://user:password@host`.
fn without_logins(line: &str) -> String {
    let mut parts = line.split("://");
    let mut kept = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let end = part
            .find(|c: char| c.is_whitespace() || "/\"'<>".contains(c))
            .unwrap_or(part.len());
        let host = part[..end].rfind('@').unwrap_or(0);
        kept.push_str("://");
        if host > 0 {
            kept.push_str(REDACTED);
        }
        kept.push_str(&part[host..]);
    }
    kept
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECRETS: &str = r#"  <nvpair name="replication_password" value="s3cret" id="db-replication_password"/>
<nvpair id="f-passwd" value="s3cret" name="passwd"/>
++ <nvpair id="x" name="secret_key" value="s3cret&quot;/s3cret"/>
+  /cib/configuration//nvpair[@id='db-instance_attributes-replication_passwd']:  @value=s3cret
CHANGE MASTER TO MASTER_HOST='n1', MASTER_PASSWORD='s3cret', MASTER_PORT=3306
CREATE USER a@b IDENTIFIED BY PASSWORD '*s3cret'
create user a@b identified via mysql_native_password using 's3cret'
"token": "s3cret", "a": 1
password = s3cret with s3cret
fence_ipmilan --username root --password s3cret
wsrep_sst_auth = root:s3cret
apikey=s3cret
<nvpair name="hexadecimal_kg" value="s3cret"/>
file_key_management_filekey = s3cret
snmp: community=s3cret
https://root:s3cret@board.example/redfish
<recipient id="a" value="https://hooks.example/s3cret"/>
Setting baton-db-conflict-rows[n1] in status: (unset) -> ["n1: id=1, note='s3cret'"]
Setting baton-db-alerts[n1] in status: (unset) -> {"outbox":[{"details":["n1: id=1, note='s3cret'"]}]}
ünïcode-passwört: passwort=x token=s3cret"#;

    #[test]
    fn no_form_of_a_secret_is_left() {
        for line in SECRETS.lines() {
            let kept = without_secrets(line, &is_secret);
            assert!(!kept.contains("s3cret") && kept.contains(REDACTED), "{line}\n{kept}");
        }
    }

    #[test]
    fn what_helps_is_left() {
        for line in [
            "Access denied for user 'replica'@'n1' (using password: YES)",
            r#"<nvpair name="replication_password_file" value="/etc/baton/replication.password"/>"#,
            "nvpair[@id='db-replication_password_file']:  @value=/etc/baton/replication.password",
            "    token: 1000",
            "    token_coefficient: 0",
            "[TOTEM ] Token has not been received in 750 ms",
            "disconnect_on_expired_password = ON",
            "https://board.example/a@b",
        ] {
            assert_eq!(without_secrets(line, &is_secret), line);
        }
    }

    #[test]
    fn unknown_fence_options_are_removed_even_if_short_or_escaped() {
        let cib = r#"<cib><configuration><resources><primitive id="f" class="stonith" type="fence_x"><instance_attributes>
<nvpair id="f-ip" name="ip" value="192.0.2.11"/>
<nvpair id="f-pin" name="pin" value="zq"/>
<nvpair id="f-unlock" name="unlock" value="zq&amp;zq"/>
</instance_attributes></primitive></resources></configuration></cib>"#;
        let log = "login with zq&zq failed\nnvpair[@id='f-pin']:  @value=earlier-zq";
        let kept = Scrubber::new(&Configuration::parse(cib, "test").unwrap()).scrub(&format!("{cib}\n{log}"));
        assert!(!kept.contains("zq") && kept.contains("192.0.2.11"), "{kept}");
    }

    #[test]
    fn a_known_secret_goes_wherever_it_is() {
        let scrubber = Scrubber::of(vec![("password".to_owned(), "hunter22".to_owned())]);
        assert_eq!(scrubber.scrub("what a hunter22 says\nend"), "what a *** says\nend\n");
    }
}
