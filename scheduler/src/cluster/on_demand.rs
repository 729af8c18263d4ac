//! Caches that start when the first pod needs them, so that an idle cluster has no watches for
//! features that it does not use.

use std::sync::OnceLock;

use client::Cache;
use client::light::{csi, resource_claim, resource_slice};
use kube::core::DynamicObject;
use tokio::sync::Notify;

use crate::views;

/// Objects that are passed on whole.
pub type Objects = Cache<DynamicObject>;

#[derive(Default)]
pub struct OnDemand<T> {
    requested: Notify,
    synced: OnceLock<T>,
}

impl<T> OnDemand<T> {
    pub fn get(&self) -> Option<&T> {
        self.synced.get()
    }

    /// True if the caches are synced; otherwise asks for them.
    pub fn request(&self) -> bool {
        if self.get().is_none() {
            self.requested.notify_one();
        }
        self.get().is_some()
    }

    pub async fn requested(&self) {
        self.requested.notified().await;
    }

    pub fn provide(&self, synced: T) -> &T {
        self.synced.get_or_init(|| synced)
    }
}

/// The kinds whose selectors tell which pods belong together.
#[derive(Default)]
pub struct Owners {
    pub services: Cache<views::Service>,
    pub replication_controllers: Cache<views::Controller>,
    pub replica_sets: Cache<views::ReplicaSet>,
    pub stateful_sets: Cache<views::StatefulSet>,
}

#[derive(Default)]
pub struct Csi {
    pub nodes: Cache<csi::CsiNode>,
    pub drivers: Cache<csi::Driver>,
    pub capacities: Cache<csi::Capacity>,
    pub attachments: Cache<csi::Attachment>,
}

#[derive(Default)]
pub struct Devices {
    pub claims: Cache<resource_claim::Claim>,
    pub classes: Cache<resource_claim::Class>,
    pub slices: Cache<resource_slice::Slice>,
    pub taint_rules: Cache<resource_slice::TaintRule>,
}
