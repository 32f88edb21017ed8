//! The context of a service that polls. Pacemaker derives the cluster's status from the CIB, so one query shows that nothing is new.

use crate::cluster::configuration::Configuration;
use crate::context::{COMMAND_TIMEOUT, ClusterContext};
use crate::error::Result;
use crate::recorder::Recorder;
use crate::sys::clock;
use crate::sys::deadline::Deadline;

#[derive(Default)]
pub(crate) struct ContextCache {
    context: Option<ClusterContext>,
    /// The CIB when the context was found. A caller may refresh the context's own copy without its other fields.
    cib: Option<Configuration>,
    /// The status and the CIB are queried in parallel. They are known to match only if the CIB was the same the time before.
    is_consistent: bool,
}

impl ContextCache {
    /// Runs only `cibadmin` while the CIB is unchanged.
    pub(crate) fn current(&mut self, resource: &str) -> Result<&mut ClusterContext> {
        if let Some(mut context) = self.context.take()
            && self.is_consistent
            && context.cluster.is_ok()
        {
            context.tools = context.tools.with(Deadline::after(COMMAND_TIMEOUT));
            if Configuration::ask(&context.tools).ok() == self.cib {
                context.observed_at = clock::unix_seconds();
                return Ok(self.context.insert(context));
            }
        }
        let context = ClusterContext::find(&Recorder::unread(), Some(resource), COMMAND_TIMEOUT)?;
        let previous = self.cib.replace(context.configuration.clone());
        self.is_consistent = previous == self.cib && context.votes.is_some();
        Ok(self.context.insert(context))
    }
}
