//! Pacemaker records a reload as a start. A transition that it calculates before the next monitor has no primary.

use super::timing::{NO_NEW_INCIDENT, NOTE_INCIDENTS};
use super::{MARIADB, MYSQL_8_4, Scenario, release, test};
use crate::script::Expect::{PrimaryOn, Whole};
use crate::script::Step::{self, Cluster, Expect};
use crate::script::Who::Replica;

/// Each change of an attribute makes Pacemaker calculate a new transition.
const CHANGE_AMID_TRANSITIONS: Step = Cluster(
    "crm_resource --resource db --set-parameter max_lag --parameter-value 77s && \
     for value in $(seq 25); do attrd_updater --name busy --update $value; sleep 0.02; done && \
     attrd_updater --name busy --delete",
);
const CHANGE_AND_MOVE: Step = Cluster(
    "crm_resource --resource db --delete-parameter max_lag && \
     crm_resource --move --resource db-clone --promoted --node {replica}",
);

pub(super) const SCENARIOS: &[Scenario] = &[Scenario {
    name: "reloaded-and-moved",
    story: "a parameter changes on a busy cluster, and again just before crm_resource moves the primary",
    runs: &[test(MARIADB, 2), release(MYSQL_8_4, 3)],
    bound: 5,
    script: &[
        NOTE_INCIDENTS,
        CHANGE_AMID_TRANSITIONS,
        Expect(Whole),
        NO_NEW_INCIDENT,
        CHANGE_AND_MOVE,
        Expect(PrimaryOn(Replica)),
        Expect(Whole),
        Cluster("crm_resource --clear --resource db-clone"),
    ],
}];
