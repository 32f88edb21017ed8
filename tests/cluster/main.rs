//! A real cluster in the lab, real servers, real fencing, clients that write all the time, and faults.
//!
//! Without an argument, or with names of acts, every act is a test. `all` plays them with every server, in several labs side
//! by side. `demo` tells the story of each instead, and `soak` plays them in random order for as long as one likes. Needs Docker and a staged build: `tests/setup`, `make stage`.

mod acts;
mod arguments;
mod checks;
mod commands;
mod console;
mod demo;
mod expect;
mod family;
mod health;
mod inside;
mod installed;
mod ipv6;
mod lab;
#[path = "../../src/cluster/timeline.rs"]
mod marks;
mod play;
mod prediction;
mod report;
mod screen;
mod script;
mod sessions;
mod setting;
mod soak;
mod sql;
mod stage;
mod suite;
mod timeline;
mod verify;
mod witness;
mod writer;

use std::process::ExitCode;

use arguments::{Arguments, Purpose, USAGE};
use lab::{Lab, Result};
use screen::Screen;
use setting::Setting;
use stage::Stage;

fn main() -> ExitCode {
    let arguments = Arguments::parse(std::env::args().skip(1));
    let (arguments, lab) = match arguments.and_then(|arguments| Ok((arguments, Lab::from_environment()?))) {
        Ok(all) => all,
        Err(problem) => {
            Screen::new(false).say(&format!("{problem}\n{USAGE}"));
            return ExitCode::from(2);
        }
    };
    let screen = Screen::new(arguments.purpose == Purpose::Demo);
    let mut labs = vec![lab];
    let mut keep = arguments.keep;
    let well = match arguments.purpose {
        Purpose::Test => {
            let tests = arguments.tests(labs[0].setting());
            if tests.is_empty() {
                screen
                    .say("none of these acts can be played on so many nodes: LAB_SIZE=3 is the default, a pair has 2");
                return ExitCode::from(2);
            }
            suite::run(&screen, &[labs.clone()], tests, &arguments)
        }
        Purpose::All { labs: count, .. } => {
            let places: Vec<Vec<Lab>> = (1..=count).map(|number| labs[0].everywhere(number)).collect();
            let tests = Setting::ALL.into_iter().flat_map(|setting| arguments.tests(setting));
            labs = places.iter().filter_map(|place| place.first().cloned()).collect();
            suite::run(&screen, &places, tests.collect(), &arguments)
        }
        Purpose::Demo => demo::run(&screen, &labs[0], &arguments),
        Purpose::List => {
            list(&screen, &arguments);
            return ExitCode::SUCCESS;
        }
        Purpose::Soak { faults, seed } => {
            let well = soak::run(&screen, &labs[0], &arguments, faults, seed);
            keep |= !well;
            well
        }
    };
    close(&screen, &labs, keep);
    if well { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn close(screen: &Screen, labs: &[Lab], keep: bool) {
    if keep {
        screen.say("the lab is kept: `vagrant/lab status` shows it, `vagrant/lab down` removes it");
        return;
    }
    screen.step("removing the lab");
    for problem in labs.iter().filter_map(|lab| lab.down().err()) {
        screen.say(&problem);
    }
    screen.say("");
}

fn list(screen: &Screen, arguments: &Arguments) {
    for act in arguments.programme() {
        screen.say(&format!("{:<36} within {:>2} s  {}", act.name, act.bound, act.story));
    }
}

/// A lab to begin with.
fn open<'a>(screen: &'a Screen, lab: &'a Lab, arguments: &Arguments) -> Result<Stage<'a>> {
    if arguments.reuse {
        Stage::find(screen, lab)
    } else {
        Stage::set(screen, lab)
    }
}
