//! Finding the database and its nodes in a configuration.

use super::*;
use crate::cluster::status::Instance;

#[test]
fn a_single_server_is_the_primary_of_the_only_node_that_counts() {
    let cib = r#"<cib><configuration><nodes><node uname="n1"/><node uname="n2"/></nodes>
            <resources><primitive id="db" class="ocf" provider="baton" type="mysql"/></resources></configuration></cib>"#;
    let configuration = Configuration::parse(cib, "").unwrap();
    let instance = Instance {
        resource: "db".to_owned(),
        nodes: vec!["n2".to_owned()],
        ..Instance::default()
    };
    let context = ClusterContext {
        tools: Tools::new("", Deadline::after(Duration::ZERO)),
        own_name: "n1".to_owned(),
        cluster: Ok(Status {
            instances: vec![instance],
            ..Status::default()
        }),
        pacemaker_runs: true,
        is_too_old: false,
        votes: None,
        resource: database(&configuration, None).unwrap(),
        query_timeout: Duration::ZERO,
        attribute_timeout: Duration::ZERO,
        observed_at: 0,
        recorder: Recorder::unread(),
        configuration,
    };
    assert_eq!(context.primary().as_deref(), Some("n2"));
    assert_eq!(context.nodes(), ["n2"]);
}

#[test]
fn a_cluster_without_a_database_is_pointed_to_setup() {
    let error = database(&Configuration::parse("<cib/>", "").unwrap(), None).unwrap_err();
    assert!(error.to_string().contains("Run `baton setup`"), "{error}");
}
