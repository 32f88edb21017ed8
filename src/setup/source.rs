//! Whose data everybody gets.

use super::address;
use super::plan::{Visit, Wanted};
use super::servers::{follows, replicates, runs, schemas};
use crate::health::problems::Problem;
use crate::mysql::admin::provision::Installed;

pub(super) fn find<'a>(
    wanted: &Wanted,
    visits: &'a [Visit],
    serving: Option<&str>,
) -> Result<(&'a Visit, &'a Installed), Problem> {
    if let Some(rivalry) = rivalry(wanted, visits, serving) {
        return Err(Problem::everywhere(
            rivalry,
            Some("baton setup ... --data-from NODE".to_owned()),
        ));
    }
    let named = serving.or(wanted.data_from.as_deref());
    let chosen = match named {
        Some(name) => visits.iter().find(|visit| visit.node == name),
        None => original(wanted, &with_data(wanted, visits))
            .or_else(|| visits.iter().find(|visit| visit.seen.server.is_some())),
    };
    let nobody = || {
        let text = match named {
            Some(name) => format!("{name} has no database server"),
            None => "no node has a database server. Install one on the first".to_owned(),
        };
        Problem::everywhere(text, Some("apt-get install mariadb-server".to_owned()))
    };
    let visit = chosen.ok_or_else(nobody)?;
    Ok((visit, visit.seen.server.as_ref().ok_or_else(nobody)?))
}

/// Why a person has to choose.
pub(super) fn rivalry(wanted: &Wanted, visits: &[Visit], serving: Option<&str>) -> Option<String> {
    let rivals = with_data(wanted, visits);
    if serving.is_some() || wanted.data_from.is_some() || rivals.is_empty() || original(wanted, &rivals).is_some() {
        return None;
    }
    let each = rivals
        .iter()
        .map(|visit| format!("{} has {}", visit.node, schemas(visit).join(", ")));
    Some(format!(
        "Several nodes have data, and only those of one can stay: {}. Those of the others are kept beside them, unless --discard-old is given",
        each.collect::<Vec<_>>().join("; ")
    ))
}

fn with_data<'a>(wanted: &Wanted, visits: &'a [Visit]) -> Vec<&'a Visit> {
    let has_data = |visit: &&Visit| !wanted.only_votes(&visit.node) && !schemas(visit).is_empty();
    let mut found: Vec<&Visit> = visits.iter().filter(has_data).collect();
    // An earlier run that was interrupted has stopped the servers of the others.
    if !wanted.known.is_empty() && found.iter().any(|visit| runs(visit)) {
        found.retain(|visit| runs(visit));
    }
    found
}

/// The one of them from which all others replicate. If each replicates from the other, the floating address is where people write.
fn original<'a>(wanted: &Wanted, visits: &[&'a Visit]) -> Option<&'a Visit> {
    let is_original = |one: &&&Visit| {
        let mut others = visits.iter().filter(|other| other.node != one.node);
        others.all(|other| replicates(other, one) && (!follows(one, other) || address::is_on(wanted, one)))
    };
    visits.iter().find(is_original).copied()
}
