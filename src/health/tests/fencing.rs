//! The predicted failover when fence devices do not work from the replica.

use super::*;

#[test]
fn a_failover_needs_one_whole_fencing_level_that_works_from_the_replica() {
    for (levels, failing, expected) in [
        ("", "fence", Outcome::Lossless),
        ("", "fence pdu", Outcome::Impossible),
        ("fence pdu", "fence", Outcome::Lossless),
        ("fence,pdu", "pdu", Outcome::Impossible),
        ("fence", "fence", Outcome::Impossible),
        ("fence", "pdu", Outcome::Lossless),
    ] {
        let level = |devices| format!("<fencing-level target='n1' devices='{devices}'/>");
        let levels: String = levels.split_whitespace().map(level).collect();
        let added = format!(
            "<primitive id='pdu' class='stonith' type='fence_apc'/></resources><fencing-topology>{levels}</fencing-topology>
            </configuration><status><node_state uname='n2'><transient_attributes>
            <nvpair name='baton-db-failing-fence-devices' value='{failing}'/>"
        );
        let replaced = &CIB[CIB.find("</resources>").unwrap()..CIB.find("<nvpair name=\"master").unwrap()];
        let (context, overview) = cluster_with(PAIR, (replaced, &added));
        let summary = summarize(&context, &overview);
        assert_eq!(summary.failover.outcome, expected, "{levels}: {failing}");
        has_problem(&summary, "does not work from this node", "journalctl");
    }
}
