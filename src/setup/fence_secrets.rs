//! Keeps the credentials of fence devices off the command line and out of setup's output.

use std::path::{Path, PathBuf};

use super::files::Device;
use crate::error::{During, Error, Result};
use crate::redact::scrub::Scrubber;
use crate::redact::{REDACTED, is_public};
use crate::sys::files;

/// Parses the argument of `--fence-file`, before baton leaves the working directory.
pub(super) fn absolute(path: &str) -> std::io::Result<PathBuf> {
    std::path::absolute(path)
}

/// Reads one device per line, in the syntax of `--fence`.
pub(super) fn read(path: &Path) -> Result<Vec<Device>> {
    let text = files::read_secret("--fence-file", path)?;
    let mut devices = Vec::new();
    for (line, number) in text.lines().map(str::trim).zip(1..) {
        if !line.is_empty() && !line.starts_with('#') {
            devices.push(Device::parse(line).during(format!("{}, line {number}", path.display()))?);
        }
    }
    if devices.is_empty() {
        return Err(Error::State(format!(
            "{} has no fence device: add a line AGENT NAME=VALUE ...",
            path.display()
        )));
    }
    Ok(devices)
}

pub(super) fn redact(devices: &mut [Device]) {
    for (name, value) in devices.iter_mut().flat_map(|device| &mut device.options) {
        if !is_public(name, value) {
            REDACTED.clone_into(value);
        }
    }
}

/// crmsh quotes the input that it rejects.
pub(super) fn redact_error(error: &Error, devices: &[Device]) -> Error {
    let options = devices.iter().flat_map(|device| &device.options);
    Error::State(Scrubber::of_fence_options(options.cloned()).hide_values(&error.to_string()))
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    #[test]
    fn a_rejected_device_is_not_echoed() {
        for text in [
            "password=s3cret",
            "fence_x password=s3cret",
            "fence_x password=$s3cret pcmk_host_list=n1",
            "fence_x password=two s3cret pcmk_host_list=n1",
        ] {
            let message = Device::parse(text).unwrap_err().to_string();
            assert!(!message.contains("s3cret"), "{message}");
        }
    }

    #[test]
    fn errors_of_other_programs_lose_the_secrets() {
        let device = Device::parse("fence_x pin=42 apikey=s3cret pcmk_host_list=n1").unwrap();
        let error = Error::State("line 42: pin=42 pin=\"42\" near <s3cret> pcmk_host_list=n1".to_owned());
        assert_eq!(
            redact_error(&error, &[device]).to_string(),
            "line 42: pin=*** pin=*** near <***> pcmk_host_list=n1"
        );
    }

    #[test]
    fn a_fence_file_is_private_and_has_one_device_per_line() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let parse = |text: &str| {
            std::fs::write(&file, text).unwrap();
            read(file.path()).map_err(|error| error.to_string())
        };
        let valid = "# BMCs\nfence_x pcmk_host_list=n1\n\nfence_x pcmk_host_list=n2\n";
        assert_eq!(parse(valid).unwrap().len(), 2);
        assert!(parse("\nfence_x ip\n").unwrap_err().contains("line 2"));
        assert!(parse("").unwrap_err().contains("no fence device"));
        std::fs::set_permissions(&file, PermissionsExt::from_mode(0o644)).unwrap();
        assert!(parse(valid).unwrap_err().contains("0600"));
    }
}
