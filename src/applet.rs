//! Which program this binary is: by the name it was called with, else by the first argument, else the administrator's command.

use std::path::Path;
use std::process::ExitCode;

use crate::error::Result;
use crate::ocf::env::Context;
use crate::ocf::{Action, Agent, Outcome};
use crate::{cli, fence, floating_ip, mysql};

struct Applet {
    name: &'static str,
    run: fn(&[String]) -> ExitCode,
}

const APPLETS: [Applet; 5] = [
    Applet {
        name: "mysql",
        run: mysql::main,
    },
    Applet {
        name: "dual-primary",
        run: mysql::dual_primary::main,
    },
    Applet {
        name: "floating-ip",
        run: |arguments| floating_ip::main(&FLOATING_IP, arguments),
    },
    Applet {
        name: "fence_baton",
        run: fence::main,
    },
    // For `make install`. Help and completions of baton's commands do not name it.
    Applet {
        name: "generate",
        run: cli::generate,
    },
];

/// The agents do not know each other, so this is where a virtual IP is made to wait for a dual-primary server.
const FLOATING_IP: Agent = Agent {
    run: run_floating_ip,
    ..floating_ip::AGENT
};

fn run_floating_ip(action: Action, context: &Context) -> Result<Outcome> {
    if action == Action::Start {
        mysql::dual_primary::address::before_start(context)?;
    }
    (floating_ip::AGENT.run)(action, context)
}

/// Runs the applet that `arguments` (argv, program name first) ask for.
pub(crate) fn run(arguments: Vec<String>) -> ExitCode {
    let called = arguments.first().map_or("", |path| base_name(path));
    let rest = arguments.get(1..).unwrap_or_default();
    if let Some(applet) = find(called) {
        return (applet.run)(rest);
    }
    match rest.split_first().and_then(|(first, tail)| Some((find(first)?, tail))) {
        Some((applet, tail)) => (applet.run)(tail),
        None => cli::main(rest),
    }
}

fn base_name(path: &str) -> &str {
    Path::new(path)
        .file_name()
        .and_then(|name| name.to_str())
        .unwrap_or(path)
}

fn find(name: &str) -> Option<&'static Applet> {
    APPLETS.iter().find(|applet| applet.name == name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_applet_is_the_base_name_of_any_path() {
        for path in ["mysql", "./mysql", "/usr/lib/ocf/resource.d/baton/mysql", "//mysql"] {
            assert_eq!(find(base_name(path)).map(|applet| applet.name), Some("mysql"), "{path}");
        }
        assert!(find(base_name("/usr/bin/mysqld")).is_none());
        assert!(find(base_name("")).is_none());
    }
}
