//! The changes that a plan means for each node, in their order.

use super::change::Change;
use super::plan::{Plan, Wanted};
use super::{files, members, prepare, sbd};
use crate::error::Result;

const KEEPALIVED: &str = "keepalived.service";

pub(super) struct Steps<'a> {
    pub(super) wanted: &'a Wanted,
    pub(super) plan: &'a Plan,
    /// The cluster has the database already.
    pub(super) serves: bool,
    corosync: String,
    key: String,
    password: String,
}

impl<'a> Steps<'a> {
    pub(super) fn new(wanted: &'a Wanted, plan: &'a Plan, serves: bool) -> Result<Steps<'a>> {
        Ok(Steps {
            wanted,
            plan,
            serves,
            corosync: files::corosync(&members::corosync()?, &plan.members),
            // Corosync demands 1024 bits, and MySQL takes 32 characters.
            key: prepare::secret::<128>(prepare::KEY)?,
            password: prepare::secret::<16>(files::PASSWORD)?,
        })
    }

    /// Whether it does its part in the cluster already.
    pub(super) fn goes_on(&self, node: &String) -> bool {
        self.serves && self.wanted.knows(node) && !self.plan.copies.contains(node)
    }

    /// Packages and files. A server that runs goes on, and reads its settings when the cluster starts it.
    pub(super) fn prepare(&self, node: &String) -> Vec<Change> {
        let Steps { wanted, plan, .. } = self;
        let packages = plan.packages.iter().filter(|(name, _)| name == node);
        let mut changes = vec![
            Change::Install(packages.flat_map(|(_, names)| names).cloned().collect()),
            Change::Secret(files::PASSWORD.into(), self.password.clone()),
        ];
        if !wanted.only_votes(node) {
            // Before the settings, which open the port.
            changes.extend(plan.filter.iter().flat_map(|filter| filter.changes()));
            // What somebody added to them stays.
            if !self.goes_on(node) {
                changes.extend(self.settings(node));
            }
        }
        if !wanted.adopts {
            changes.push(Change::EndOtherCluster);
            changes.push(Change::Secret(prepare::KEY.into(), self.key.clone()));
            changes.push(Change::Members(self.corosync.clone()));
        }
        if plan.new_watchdogs.contains(node) {
            changes.extend(sbd::changes());
        }
        changes
    }

    fn settings(&self, node: &str) -> Vec<Change> {
        let (product, mut changes) = (self.plan.server.product, Vec::new());
        if let Some((file, text)) = product.certificate_settings() {
            changes.extend([Change::Certificate, Change::write(file, text)]);
        }
        // Another agent must not start a server with ours.
        if self.serves || !self.wanted.adopts {
            let settings = product.settings(self.plan.number(node));
            changes.extend([Change::write(product.settings_file(), settings), Change::Tune]);
        }
        changes
    }

    /// The cluster starts, now and at each boot.
    pub(super) fn start() -> Vec<Change> {
        let units = format!("corosync.service pacemaker.service {}", prepare::HANDOVER);
        vec![Change::run(&format!("systemctl enable --now {units}"))]
    }

    /// The distribution's server ends where it does not serve the data.
    pub(super) fn make_room(&self, node: &String) -> Vec<Change> {
        if self.wanted.only_votes(node) || !self.serves && *node == self.plan.primary {
            return Vec::new();
        }
        let mut changes = prepare::retire(&self.units(node));
        changes.extend(self.plan.aside.contains(node).then_some(Change::KeepData));
        changes.extend(self.plan.copies.contains(node).then_some(Change::AwaitData));
        // The drill cuts this machine's power.
        changes.push(Change::run("sync"));
        changes
    }

    /// Not before the cluster has the address: until then, a boot must bring it back.
    pub(super) fn release_address(&self, node: &String) -> Vec<Change> {
        let edits = self.plan.edits.iter().filter(|(name, _)| name == node);
        edits
            .map(|(_, path)| Change::ReleaseAddress(self.wanted.address, path.clone()))
            .collect()
    }

    /// What serves the database on a node before the cluster does.
    pub(super) fn units(&self, node: &String) -> Vec<String> {
        let keepalived = self.plan.keepalived.contains(node).then_some(KEEPALIVED);
        let units = std::iter::once(self.plan.server.product.unit()).chain(keepalived);
        units.map(str::to_owned).collect()
    }
}
