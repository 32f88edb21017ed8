//! `baton apply-config` and `baton renew-certificates`: they write files on all nodes, and make the servers use them.

use std::path::{Path, PathBuf};

use super::apply::executor::confirm_and_run;
use super::facts::server_files::File;
use super::names;
use super::plan::change::Change;
use super::plan::step::{Action, Phase, Step};
use super::secrets::Authority;
use super::session::Session;
use super::spec::DUAL_PRIMARY_FILE;
use super::vips::Vips;
use crate::cluster::topology::Topology;
use crate::context::ClusterContext;
use crate::error::{Error, Result};
use crate::health::Health;
use crate::mysql::admin::provision;
use crate::operations::consent::Consent;
use crate::operations::restart;
use crate::output;
use crate::platform::distribution::{Distribution, is_cluster_ca};

pub(crate) fn apply_config(context: &mut ClusterContext, paths: &[PathBuf], consent: Consent) -> Result<Health> {
    let certificate = Path::new(Distribution::of_this_node().conventions().certificate);
    let mut files = Vec::new();
    for path in paths {
        if path.ends_with("zz-baton.cnf") || path.ends_with(DUAL_PRIMARY_FILE) || path == certificate {
            return Err(Error::State(format!(
                "{} differs between the nodes: edit it on each node, then run `baton restart`",
                path.display()
            )));
        }
        files.push(File::read(path)?);
    }
    let nodes = context.nodes();
    let session = Session::of_cluster(context, &nodes)?;
    if is_refused(context)? {
        return Ok(Health::Degraded);
    }
    let local = &context.own_name;
    let resource = &context.resource;
    let changes = nodes.iter().map(|node| {
        let mut changes = Vec::new();
        if node != local {
            changes.extend(files.iter().cloned().map(Change::WriteFile));
        }
        changes.push(Change::ValidateOptions(resource.parameters.clone()));
        (node.clone(), changes)
    });
    let title = format!("Copy the configuration from {local} to the other nodes, and validate it on each");
    let mut steps = Vec::from_iter(Step::on_each(title, Phase::Preparation, changes));
    // A restarted replica reads the new CA file, which may not fit the certificate that the primary has loaded.
    let ca = resource.parameters.get("replication_ssl_ca");
    if ca.is_some_and(|ca| paths.iter().any(|path| path == Path::new(ca))) {
        let reload = |node: &String| {
            (
                node.clone(),
                vec![Change::ReloadCertificate(resource.parameters.clone())],
            )
        };
        let title = "Reload the servers' TLS certificates";
        steps.extend(Step::on_each(title, Phase::Completion, nodes.iter().map(reload)));
    }
    let title = match resource.topology() {
        Topology::Standalone | Topology::DualPrimary => "Restart the servers one at a time",
        Topology::SinglePrimary => {
            "Restart the servers one at a time. A switchover precedes the last restart: writes pause for about a second"
        }
    };
    let resource = resource.id.clone();
    steps.push(Step::new(title, Phase::Completion, Action::Restart { resource }));
    let notes = [format!(
        "If a server rejects the configuration, the other nodes get their files back. The files on {local} stay as you edited them."
    )];
    confirm_and_run(
        context,
        &session,
        steps,
        &notes,
        consent,
        "The configuration is on all nodes.",
    )
}

/// Whether this node's server rejects its files, or the restart would be refused. Prints the reason.
fn is_refused(context: &ClusterContext) -> Result<bool> {
    let mut nodes = context.nodes();
    if nodes.contains(&context.own_name)
        && let Some(errors) = provision::rejection(&context.resource.parameters)?
    {
        restart::options::print_rejection(&context.recorder, &context.own_name, &errors);
        output::say("Nothing was changed. Correct the files on this node before its server starts again.");
        return Ok(true);
    }
    nodes.retain(|node| context.is_ready(node));
    nodes.sort_by_key(|node| context.is_primary(node));
    restart::is_refused(context, &nodes, None)
}

pub(crate) fn renew_certificates(context: &mut ClusterContext, consent: Consent) -> Result<Health> {
    if context
        .resource
        .parameters
        .get("replication_ssl_ca")
        .is_none_or(|file| !is_cluster_ca(file))
    {
        let message = "this cluster does not use certificates from `baton setup`: see docs/security.md";
        return Err(Error::State(message.to_owned()));
    }
    let authority = Authority::existing()?;
    let nodes = context.nodes();
    let session = Session::of_cluster(context, &nodes)?;
    let mut changes = Vec::new();
    for node in &nodes {
        let mut addresses = names::lookup(node);
        addresses.extend(Vips::of(context).ips());
        let mut own = Change::certificates(
            Distribution::of_this_node(),
            &authority.certificate()?,
            &authority.issue(node, &addresses)?,
        );
        own.push(Change::ReloadCertificate(context.resource.parameters.clone()));
        changes.push((node.clone(), own));
    }
    let title = "Issue each server a new certificate, valid for five years, and load it";
    let steps = Vec::from_iter(Step::on_each(title, Phase::Completion, changes));
    let notes = ["No server is restarted, and no connection is closed.".to_owned()];
    confirm_and_run(
        context,
        &session,
        steps,
        &notes,
        consent,
        "The certificates were renewed.",
    )
}
