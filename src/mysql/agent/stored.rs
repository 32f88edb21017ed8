//! Reads and writes the state of `keys.rs` through the node's traits.

use std::collections::BTreeMap;
use std::time::Duration;

use super::resource::Resource;
use crate::cluster::key::{Attribute, ClusterOption, Empty, Format, Mark};
use crate::error::Result;

pub(crate) struct StoredMark<'a, F> {
    resource: &'a Resource<'a>,
    key: Mark<F>,
}

impl<F: Format> StoredMark<'_, F> {
    pub(crate) fn get(&self) -> Result<Option<F::Value>> {
        let text = self.resource.store.read_mark(self.key.id)?;
        self.key.parse(&self.resource.context.instance, text.as_deref())
    }

    pub(crate) fn set(&self, value: &F::Value) -> Result<()> {
        self.resource.store.write_mark(self.key.id, &F::encode(value)?)
    }

    pub(crate) fn is(&self, value: &F::Value) -> Result<bool> {
        Ok(self.resource.store.read_mark(self.key.id)? == Some(F::encode(value)?))
    }

    pub(crate) fn exists(&self) -> Result<bool> {
        Ok(self.resource.store.read_mark(self.key.id)?.is_some())
    }

    pub(crate) fn remove(&self) -> Result<()> {
        self.resource.store.remove_mark(self.key.id)
    }

    /// The time since it was written.
    pub(crate) fn age(&self) -> Option<Duration> {
        self.resource.store.mark_age(self.key.id)
    }

    /// Sets the value, and returns since when it has been the same.
    pub(crate) fn unchanged_for(&self, value: &F::Value) -> Result<Duration> {
        self.resource.store.unchanged_for(self.key.id, &F::encode(value)?)
    }
}

impl StoredMark<'_, Empty> {
    /// True once in each period.
    pub(crate) fn is_due(&self, period: Duration) -> Result<bool> {
        if self.age().is_some_and(|age| age < period) {
            return Ok(false);
        }
        self.set(&())?;
        Ok(true)
    }
}

impl Resource<'_> {
    pub(crate) fn mark<F: Format>(&self, key: Mark<F>) -> StoredMark<'_, F> {
        StoredMark { resource: self, key }
    }

    /// None if the option is not set.
    pub(crate) fn option<F: Format>(&self, key: ClusterOption<F>) -> Result<Option<F::Value>> {
        key.parse(&self.context.instance, self.cluster.option(key.id)?.as_deref())
    }

    pub(crate) fn set_option<F: Format>(&self, key: ClusterOption<F>, value: &F::Value) -> Result<()> {
        self.cluster.set_option(key.id, &F::encode(value)?)
    }

    /// What each node published last.
    pub(crate) fn attributes<F: Format>(&self, key: Attribute<F>) -> Result<BTreeMap<String, F::Value>> {
        let mut values = BTreeMap::new();
        for (node, text) in self.cluster.attributes(key.id)? {
            if let Some(value) = key.parse(&node, &text)? {
                values.insert(node, value);
            }
        }
        Ok(values)
    }

    /// Sets or deletes this node's attribute, unless that changes nothing.
    pub(crate) fn publish<F: Format>(&self, key: Attribute<F>, value: Option<&F::Value>) -> Result<()> {
        self.cluster
            .publish(key.id, value.map(F::encode).transpose()?.as_deref())
    }

    /// Deletes this node's attribute, whatever it published last.
    pub(crate) fn withdraw<F: Format>(&self, key: Attribute<F>) -> Result<()> {
        self.cluster.withdraw(key.id)
    }
}
