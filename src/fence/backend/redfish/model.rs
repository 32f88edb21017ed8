//! What a board says, as far as it is used here, and what it means.

use serde::Deserialize;
use serde_json::Value;

use crate::fence::power::State;
use crate::sys::http::Response;

/// Without its kind and id it is not known what an answer is about. Whatever is wrong with the rest, off can be ordered.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct System {
    #[serde(rename = "@odata.type")]
    pub(super) kind: String,
    pub(super) id: String,
    #[serde(default)]
    pub(super) name: Value,
    #[serde(default)]
    pub(super) power_state: Value,
    #[serde(default)]
    pub(super) actions: Value,
}

impl System {
    pub(super) fn is_system(&self) -> bool {
        self.kind.starts_with("#ComputerSystem.")
    }

    /// Whether the system lists this type of reset.
    pub(super) fn allows(&self, reset_type: &str) -> bool {
        let allowed = self.actions["#ComputerSystem.Reset"]["ResetType@Redfish.AllowableValues"].as_array();
        allowed.is_some_and(|allowed| allowed.iter().any(|listed| listed == reset_type))
    }

    /// What its PowerState proves. On its way is not there yet; paused goes on where it stopped.
    pub(super) fn state(&self) -> Option<State> {
        match self.power_state.as_str()? {
            "Off" => Some(State::Off),
            "On" | "PoweringOn" | "PoweringOff" | "Paused" => Some(State::On),
            _ => None,
        }
    }
}

#[derive(Debug, Deserialize)]
pub(super) struct Collection {
    #[serde(rename = "Members")]
    pub(super) members: Vec<Link>,
}

#[derive(Debug, Deserialize)]
pub(super) struct Link {
    #[serde(rename = "@odata.id")]
    pub(super) path: String,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct Root {
    pub(super) redfish_version: String,
    #[serde(default)]
    pub(super) vendor: Option<String>,
    #[serde(default)]
    pub(super) product: Option<String>,
}

/// The last part of a path: a system's id.
pub(super) fn last(path: &str) -> &str {
    path.trim_end_matches('/').rsplit('/').next().unwrap_or_default()
}

/// A path on the board, from a path or a whole URL: a board may not send us elsewhere.
pub(super) fn local(link: &str) -> String {
    let path = match link.split_once("://") {
        Some((_, rest)) => rest.split_once('/').map_or("", |(_, path)| path),
        None => link,
    };
    format!("/{}", path.trim_start_matches('/'))
}

/// The board's own sentences, or the beginning of whatever it sent.
pub(super) fn said(response: &Response) -> String {
    #[derive(Deserialize)]
    struct Body {
        error: Extended,
    }
    #[derive(Deserialize)]
    struct Extended {
        #[serde(default)]
        message: String,
        #[serde(rename = "@Message.ExtendedInfo", default)]
        info: Vec<Message>,
    }
    #[derive(Deserialize)]
    struct Message {
        #[serde(rename = "Message", default)]
        message: String,
    }
    let text = match serde_json::from_slice::<Body>(&response.body) {
        Ok(Body { error }) => {
            let texts = std::iter::once(error.message).chain(error.info.into_iter().map(|info| info.message));
            texts.filter(|text| !text.is_empty()).collect::<Vec<_>>().join("; ")
        }
        Err(_) => response.excerpt(),
    };
    format!("status {}: {text}", response.status)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn system(rest: &str) -> System {
        serde_json::from_str(&format!(
            r##"{{"@odata.type":"#ComputerSystem.v1_5_0.ComputerSystem","Id":"1"{rest}}}"##
        ))
        .unwrap()
    }

    #[test]
    fn only_one_word_means_off() {
        let state = |word: &str| system(&format!(r#","PowerState":"{word}""#)).state();
        assert_eq!(state("Off"), Some(State::Off));
        for word in ["On", "PoweringOn", "PoweringOff", "Paused"] {
            assert_eq!(state(word), Some(State::On), "{word}");
        }
        for word in ["off", "OFF", "", "Standby", "Unknown"] {
            assert_eq!(state(word), None, "{word}");
        }
    }

    #[test]
    fn what_makes_no_sense_proves_nothing_and_is_in_nobodys_way() {
        for rest in [
            "",
            r#","PowerState":null"#,
            r#","PowerState":7,"Name":null,"Actions":null"#,
        ] {
            let system = system(rest);
            assert_eq!(system.state(), None, "{rest}");
            assert!(system.is_system(), "{rest}");
        }
        for bad in [
            "{}",
            r#"{"Id":"1","PowerState":"Off"}"#,
            r##"{"@odata.type":"#ComputerSystem.v1_5_0.ComputerSystem","PowerState":"Off"}"##,
        ] {
            assert!(serde_json::from_str::<System>(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn a_link_never_leads_away() {
        assert_eq!(local("/redfish/v1/Systems/1"), "/redfish/v1/Systems/1");
        assert_eq!(
            local("https://elsewhere.example/redfish/v1/Systems/1"),
            "/redfish/v1/Systems/1"
        );
        assert_eq!(local("https://elsewhere.example"), "/");
    }
}
