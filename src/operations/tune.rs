//! `baton tune`: gives this node's server the current replication defaults. `baton doctor --fix` runs it where it is needed.

use crate::context::ClusterContext;
use crate::error::Result;
use crate::health::Health;
use crate::mysql::admin::tuning::{self, Tuning};
use crate::output;

pub(crate) fn run(context: &ClusterContext) -> Result<Health> {
    let file = tuning::file().display().to_string();
    let tuning = Tuning::look(&context.resource, &context.own_name)?;
    if tuning.missing.is_empty() && !tuning.has_old_sync {
        output::say("The option files of this node need no change.");
        return Ok(Health::Fine);
    }
    if !tuning.can_write() {
        context.recorder.say_error(&format!(
            "The server does not read {file}. Add this to its option file:"
        ));
        output::say(&format!("[mysqld]\n{}", tuning.missing.join("\n")));
        return Ok(Health::Degraded);
    }
    context.recorder.note_change();
    tuning.write()?;
    if tuning.has_old_sync {
        output::say(&format!(
            "{}: removed sync_relay_log = 1",
            tuning.settings_file().display()
        ));
    }
    for line in &tuning.missing {
        output::say(&format!("{file}: added {line}"));
    }
    output::say(&format!("This takes effect with: baton restart {}", context.own_name));
    Ok(Health::Fine)
}
