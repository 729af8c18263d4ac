//! Caches that start when the first pod needs them, so that an idle cluster has no watches for
//! features that it does not use. Their objects stay JSON: all kinds share one instance of the code.

use std::sync::OnceLock;

use client::Cache;
use kube::core::DynamicObject;
use tokio::sync::Notify;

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
    pub services: Objects,
    pub replication_controllers: Objects,
    pub replica_sets: Objects,
    pub stateful_sets: Objects,
}

#[derive(Default)]
pub struct Csi {
    pub nodes: Objects,
    pub drivers: Objects,
    pub capacities: Objects,
    pub attachments: Objects,
}

#[derive(Default)]
pub struct Devices {
    pub claims: Objects,
    pub classes: Objects,
    pub slices: Objects,
    pub taint_rules: Objects,
}
