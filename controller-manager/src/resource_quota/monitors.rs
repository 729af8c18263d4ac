//! The monitors of the resources that quotas count, each started at its first use.

use std::collections::{BTreeSet, HashMap};
use std::sync::{Arc, Mutex};

use client::ObjectKey;
use kube::discovery::verbs;

use super::monitor::Monitor;
use crate::error::Result;
use crate::kit::dynamic::Kinds;
use crate::kit::{Session, lock};

#[derive(Default)]
pub struct Monitors(Mutex<HashMap<String, Arc<Monitor>>>);

impl Monitors {
    /// The monitor of a resource such as `deployments.apps`; `None` if the server lacks it.
    pub async fn follow(&self, api: &Session, resource: &str) -> Result<Option<Arc<Monitor>>> {
        let running = lock(&self.0).get(resource).cloned();
        if running.is_some() {
            return Ok(running);
        }
        let (plural, group) = resource.split_once('.').unwrap_or((resource, ""));
        let kinds = Kinds::discover_group(&api.client, group).await?;
        let kind = kinds.iter().find(|kind| kind.resource.plural == plural);
        let Some(kind) = kind.filter(|kind| kind.namespaced && kind.supports(verbs::WATCH)) else {
            return Ok(None);
        };
        let start = || Arc::new(Monitor::start(api, kind.clone()));
        Ok(Some(lock(&self.0).entry(resource.to_owned()).or_insert_with(start).clone()))
    }

    pub fn retain(&self, keeps: impl Fn(&str) -> bool) {
        lock(&self.0).retain(|resource, _| keeps(resource));
    }

    /// Drops the tallies of a quota, except those of the resources that it still counts.
    pub fn retain_tallies(&self, quota: &ObjectKey, counted: &BTreeSet<&str>) {
        for (resource, monitor) in lock(&self.0).iter() {
            if !counted.contains(resource.as_str()) {
                monitor.forget(quota);
            }
        }
    }
}
