//! `baton rebuild NODE`: new data for a node, copied from another one while that goes on.

use std::path::{Path, PathBuf};
use std::time::Instant;

use super::standby::{pause_now, resume};
use super::{Answer, peer};
use crate::cluster::configuration::discarded_attribute;
use crate::cluster::topology::Topology;
use crate::context::{self, ClusterContext};
use crate::error::{Error, Result, seconds};
use crate::health::Health;
use crate::mysql::admin::overview::{Cure, Member, Overview, Position, Series};
use crate::mysql::dual_primary::resolve;
use crate::mysql::repairs::{self, Action};
use crate::mysql::reseed::{self, OldData};
use crate::mysql::{state_directory, verify};
use crate::output::{self, Bar, Consent, confirm};
use crate::remote;
use crate::sys::files::{self, Lock};

#[derive(clap::Args)]
pub(crate) struct Options {
    /// The node whose data is replaced
    node: String,
    /// The donor to copy from [default: a replica if possible]
    #[arg(long, value_name = "NODE")]
    from: Option<String>,
    /// DELETE the current data of the node instead of keeping it, including any that no other node has
    #[arg(long)]
    discard_old: bool,
    #[command(flatten)]
    consent: Consent,
    /// By an agent with `on_divergence=rebuild`, for its own node
    #[arg(long, hide = true)]
    unasked: bool,
    /// By `baton setup`, which has checked the disk space
    #[arg(long, hide = true, alias = "judged")]
    for_setup: bool,
}

impl Options {
    fn old_data(&self) -> OldData {
        if self.discard_old {
            OldData::Discard
        } else if self.for_setup {
            OldData::KeepForSetup
        } else {
            OldData::Keep
        }
    }
}

pub(crate) fn run(context: &mut ClusterContext, options: &Options) -> Result<Health> {
    match rebuild(context, options) {
        // Nobody reads stderr then.
        Err(error) if options.unasked => {
            output::say(&error.to_string());
            Ok(Health::Critical)
        }
        done => done,
    }
}

/// What a rebuild would do.
struct Plan {
    from: String,
    /// Up to where only this node has transactions.
    own: Option<Position>,
    /// Whether both servers could be asked for that.
    is_known: bool,
}

impl Plan {
    /// Whether the confirmation of `told` holds for this plan: it has the same source, and no warning that is new.
    fn is_covered_by(&self, told: &Plan) -> bool {
        let warnings = |plan: &Plan| (plan.own.is_some(), !plan.is_known);
        let has_no_warning = self.own.is_none() && self.is_known;
        self.from == told.from && (has_no_warning || warnings(self) == warnings(told))
    }
}

fn rebuild(context: &mut ClusterContext, options: &Options) -> Result<Health> {
    let node = options.node.as_str();
    context.require(node)?;
    if let Some(from) = &options.from {
        context.require(from)?;
    }
    if node != context.own_name {
        let mut arguments = vec!["rebuild", node, "--resource", &context.resource.id];
        arguments.extend(options.from.iter().flat_map(|from| ["--from", from]));
        arguments.extend(options.discard_old.then_some("--discard-old"));
        arguments.extend(options.consent.yes.then_some("--yes"));
        arguments.extend(options.for_setup.then_some("--for-setup"));
        return remote::interactive(node, &arguments);
    }
    if options.unasked {
        // Pacemaker kills the whole process group of an action that takes too long.
        nix::unistd::setsid().map_err(|errno| Error::os("starting a session", errno))?;
    }
    let Some(_lock) = try_lock(context)? else {
        return refuse(&format!("{node} is being rebuilt already: see baton status."));
    };
    context.settle()?;
    let told = match plan(context, options, options.from.as_deref())? {
        Answer::Yes(plan) => plan,
        Answer::No(reason) => return refuse(&reason),
    };
    describe(node, &told, options.old_data());
    context.name_others(&[node.to_owned()]);
    if !confirm("Continue?", options.consent.yes)? {
        return Ok(Health::Degraded);
    }
    // The confirmation may have taken long. The announced source stays, even if a better one has come up meanwhile.
    context.settle()?;
    let plan = match plan(context, options, Some(&told.from))? {
        Answer::Yes(plan) if plan.is_covered_by(&told) => plan,
        Answer::Yes(_) => {
            return refuse("The cluster state has changed in the meantime: check it and rerun the command.");
        }
        Answer::No(reason) => return refuse(&format!("The cluster state has changed in the meantime: {reason}")),
    };
    take_out_of_service(context, node, &plan.from)?;
    if let Err(error) = fetch(context, node, &plan.from, options.old_data()) {
        let next = match reseed::is_whole(&context.resource, node) {
            true => format!("{node} is in standby, and its previous data is unchanged: baton unstandby {node}"),
            false => format!("{node} stays in standby and will not be promoted. To retry: baton rebuild {node}"),
        };
        output::say_wrapped("", &format!("{error}. {next}"));
        return Ok(Health::Critical);
    }
    // Somebody may have tried to start the server meanwhile.
    context.refresh()?;
    let health = resume(context, node)?;
    verify::record::note_copy(&context.tools, &context.resource.id, node, &plan.from, &context.nodes())?;
    if options.unasked {
        let description = format!("rebuilt from {}, because on_divergence=rebuild is set", plan.from);
        repairs::record(&context.tools, &context.resource.id, node, Action::Rebuilt, description)?;
    }
    list_kept(context, node)?;
    Ok(health)
}

fn take_out_of_service(context: &mut ClusterContext, node: &str, donor: &str) -> Result<()> {
    context::note_change();
    // From here on, the standby is the administrator's.
    files::remove(&marker(context))?;
    if context.topology() == Topology::DualPrimary {
        let attribute = discarded_attribute(&context.resource.id);
        context.change(
            "attrd_updater",
            &["--node", node, "--name", &attribute, "--update", "1"],
        )?;
        // The copy must contain all that the donor will ever apply from this node: a server skips transactions with its own
        // `server_id`.
        pause_now(context, node)?;
        peer::await_applied(context, donor)?;
        resolve::abandon(&context.resource.id)?;
    } else {
        pause_now(context, node)?;
    }
    Ok(())
}

/// Held for the whole of a rebuild of this node.
pub(super) fn try_lock(context: &ClusterContext) -> Result<Option<Lock>> {
    let directory = Path::new(files::RUN_DIRECTORY);
    files::private_directory(directory)?;
    Lock::try_take(&directory.join(format!("{}.rebuild.lock", context.resource.id)))
}

/// Exists while an automatic rebuild is unfinished, and has its cause.
pub(super) fn marker(context: &ClusterContext) -> PathBuf {
    state_directory(&context.resource.id).join("automatic-rebuild")
}

fn list_kept(context: &ClusterContext, node: &str) -> Result<()> {
    let kept = reseed::kept(&context.resource, node)?;
    if !kept.is_empty() {
        output::say(&format!(
            "Previous data is kept on {node}. Delete it when you no longer need it:"
        ));
    }
    for directory in kept {
        output::say(&format!("    {}", directory.display()));
    }
    Ok(())
}

/// Decides where the data come from, or why they cannot.
fn plan(context: &ClusterContext, options: &Options, wanted_source: Option<&str>) -> Result<Answer<Plan>> {
    let node = options.node.as_str();
    let no = |reason: &str| Ok(Answer::No(reason.to_owned()));
    if context.is_only_primary_of_two(node) {
        return no(&format!("{node} is the only writable node: rebuild the other one."));
    }
    if context.needs_switchover(node) {
        return no(&format!("{node} is primary: run `baton switchover` first."));
    }
    let overview = context.overview()?;
    let from = match source(context, &overview, node, wanted_source)? {
        Answer::Yes(from) => from,
        Answer::No(reason) => return no(&format!("{reason}.")),
    };
    if let Some(reason) = reseed::obstacle(&context.resource, node)? {
        return no(&format!("{reason}."));
    }
    if options.old_data() == OldData::Keep && !reseed::has_room(&context.resource, node, OldData::Keep)? {
        list_kept(context, node)?;
        return no(&format!(
            "{node} has too little disk space to keep its current data beside the copy. Free up space, or DELETE that data, \
             including any that no other node has: baton rebuild {node} --discard-old."
        ));
    }
    let old = reseed::has_old(&context.resource, node)?;
    if options.unasked
        && let Some(reason) = hindrance(context, &overview, node, old)
    {
        return no(&reason);
    }
    // Asked after this node: what that has received since is no difference.
    let later = context.overview()?;
    let primary = later
        .members
        .iter()
        .find(|it| it.node != node && context.is_primary(&it.node));
    let both = overview.member(node).zip(primary);
    let both = both.filter(|(member, primary)| member.is_comparable() && primary.is_comparable());
    // What an interrupted rebuild has put aside, that server does not know.
    let both = both.filter(|_| reseed::is_whole(&context.resource, node));
    Ok(Answer::Yes(Plan {
        from,
        own: both.and_then(|(member, primary)| Overview::surplus(member, primary)),
        is_known: both.is_some(),
    }))
}

fn describe(node: &str, plan: &Plan, old: OldData) {
    let say = |text: &str| output::say_wrapped("", text);
    say(&format!(
        "The data on {node} will be replaced with a copy from {}, which stays online.",
        plan.from
    ));
    say(match old {
        OldData::Keep => "The current data is kept in .baton/old in the data directory.",
        OldData::KeepForSetup => "The current data is kept in .baton/before-setup-* in the data directory.",
        OldData::KeepUntilNextTime => "The current data is kept in .baton/automatic in the data directory.",
        OldData::Discard => "The current data is DELETED first. Anything that only this node has is LOST.",
    });
    if let Some(position) = &plan.own {
        say(&format!("Only {node} has the transactions up to {position}."));
    } else if !plan.is_known && old == OldData::Discard {
        say(&format!(
            "{node} could not be compared with the primary: it may have errant transactions."
        ));
    }
}

fn refuse(reason: &str) -> Result<Health> {
    output::say_wrapped("", &format!("{reason} Nothing was changed."));
    Ok(Health::Degraded)
}

/// Why an administrator has to look before this node gets new data. `old`: data are kept there since the last time.
fn hindrance(context: &ClusterContext, overview: &Overview, node: &str, old: bool) -> Option<String> {
    let others = || overview.members.iter().filter(|member| member.node != node);
    // One at a time: of several nodes that need it, the first one.
    let needs_it = |member: &&Member| {
        member
            .condition
            .as_ref()
            .is_some_and(|condition| condition.cure == Some(Cure::Rebuild))
    };
    let first = others().filter(needs_it).find(|member| member.node.as_str() < node);
    let paused = others().find(|member| context.is_paused(&member.node));
    if let Some(other) = first.or(paused) {
        return Some(format!(
            "Waiting for {}, which is in standby or must be rebuilt first.",
            other.node
        ));
    }
    old.then(|| {
        "Data from an earlier rebuild is still kept in the data directory (see docs/rebuild.md): check it, then delete it.".to_owned()
    })
}

pub(super) fn fetch(context: &ClusterContext, node: &str, from: &str, old: OldData) -> Result<()> {
    let began = Instant::now();
    let mut bar = Bar::new(&format!("{from} -> {node}"));
    let call = || context.probe(from);
    let mut tell = |progress: reseed::Progress| bar.show(progress.done, progress.total);
    let copied = reseed::replace(&context.resource, node, from, old, &call, &mut tell);
    bar.close();
    copied?;
    output::say(&format!("Rebuilt {node} from {from} in {}.", seconds(began.elapsed())));
    Ok(())
}

/// A replica that works, or else the primary. A replica whose rows may differ is the donor only if it is `wanted`.
pub(super) fn source(
    context: &ClusterContext,
    overview: &Overview,
    node: &str,
    wanted: Option<&str>,
) -> Result<Answer<String>> {
    let is_primary = |name: &str| context.is_primary(name);
    let mut able: Vec<&str> = Vec::new();
    for member in &overview.members {
        let works = is_primary(&member.node) || member.is_faithful() && context.topology().has_switchover();
        if works
            && member.node != node
            && member.silence().is_none()
            && wanted.is_none_or(|wanted| wanted == member.node)
        {
            able.push(&member.node);
        }
    }
    if wanted.is_none() {
        let compared = verify::record::Record::read(&context.configuration, &context.resource.id);
        able.retain(|name| is_primary(name) || !compared.may_differ(name));
    }
    // During a rolling upgrade, a copy from another release series may be unusable.
    let version = |name: &str| overview.member(name).and_then(Member::version);
    let is_other_series = |name: &str| {
        version(node)
            .zip(version(name))
            .and_then(|(own, its)| Series::of(own, its))
            .is_some()
    };
    able.sort_by_key(|name| (is_other_series(name), is_primary(name)));
    let mut reason = match wanted {
        Some(wanted) => format!("{wanted} cannot be the donor for {node}: baton explain {wanted}"),
        None => "No other node can be the donor: baton explain".to_owned(),
    };
    for name in able {
        match reseed::obstacle_at(&context.resource, node, name)? {
            None => return Ok(Answer::Yes(name.to_owned())),
            Some(obstacle) => reason = obstacle,
        }
    }
    Ok(Answer::No(reason))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_confirmation_holds_until_there_is_a_new_warning_or_another_source() {
        let plan = |from: &str, own: Option<&str>, is_known| Plan {
            from: from.to_owned(),
            own: own.map(|own| Position::parse(own).unwrap()),
            is_known,
        };
        let clean = plan("n1", None, true);
        let ahead = plan("n1", Some("0-1-953"), true);
        let unknown = plan("n1", None, false);
        for warned in [&ahead, &unknown] {
            assert!(clean.is_covered_by(warned) && warned.is_covered_by(warned));
            assert!(!warned.is_covered_by(&clean));
        }
        assert!(!ahead.is_covered_by(&unknown) && !unknown.is_covered_by(&ahead));
        assert!(!plan("n3", None, true).is_covered_by(&clean));
    }
}
