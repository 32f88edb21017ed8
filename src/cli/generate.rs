//! `baton generate DIRECTORY`, for `make install`: the manual and completions, made from the descriptions of the commands.

use std::path::Path;
use std::process::ExitCode;

use clap::CommandFactory;
use clap_complete::Shell;
use clap_mangen::Man;

use super::Arguments;
use crate::fence;

/// Where shells look for completions, and `man` for the manual, below /usr/share.
const COMPLETIONS: [(Shell, &str); 3] = [
    (Shell::Bash, "bash-completion/completions"),
    (Shell::Fish, "fish/vendor_completions.d"),
    (Shell::Zsh, "zsh/vendor-completions"),
];
const MANUAL: &str = "man/man8";

pub(crate) fn main(arguments: &[String]) -> ExitCode {
    let [share] = arguments else {
        eprintln!("usage: baton generate DIRECTORY, such as /usr/share");
        return ExitCode::FAILURE;
    };
    let share = Path::new(share);
    match write_completions(share).and_then(|()| write_manual(&share.join(MANUAL))) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("baton generate: cannot write to {}: {error}", share.display());
            ExitCode::FAILURE
        }
    }
}

fn write_completions(share: &Path) -> std::io::Result<()> {
    for (shell, place) in COMPLETIONS {
        let place = share.join(place);
        std::fs::create_dir_all(&place)?;
        clap_complete::generate_to(shell, &mut Arguments::command(), "baton", place)?;
    }
    Ok(())
}

/// A page for baton, one for each of its commands, and one for the fencing plugin.
fn write_manual(place: &Path) -> std::io::Result<()> {
    std::fs::create_dir_all(place)?;
    let (mut baton, fencing) = (Arguments::command(), fence::manual());
    baton.build();
    let commands = baton.get_subcommands().filter(|command| !command.is_hide_set());
    let commands = commands.flat_map(|command| std::iter::once(command).chain(command.get_subcommands()));
    for command in [&baton, &fencing].into_iter().chain(commands) {
        let page = Man::new(command.clone()).section("8");
        page.source(concat!("baton ", env!("CARGO_PKG_VERSION")))
            .generate_to(place)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_command_has_a_page_and_is_completed() {
        let share = tempfile::tempdir().unwrap();
        let written = main(&[share.path().display().to_string()]);
        assert_eq!(written, ExitCode::SUCCESS);
        let read = |path: &str| std::fs::read_to_string(share.path().join(path)).unwrap();
        let completions = read("bash-completion/completions/baton.bash");
        for command in ["status", "switchover"] {
            assert!(read(&format!("man/man8/baton-{command}.8")).contains(".SH SYNOPSIS"));
            assert!(read("man/man8/baton.8").contains(&format!("baton\\-{command}(8)")));
            assert!(completions.contains(&format!("baton,{command})")));
        }
        let fencing = read("man/man8/fence_baton.8");
        for text in ["\\-\\-power\\-timeout", "list\\-status", "Backend \"redfish\""] {
            assert!(fencing.contains(text), "{text}: {fencing}");
        }
    }
}
