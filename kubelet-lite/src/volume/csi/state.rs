//! The drivers of a node, and the locks that its pod workers share.

use std::collections::HashMap;
use std::sync::{Arc, Weak};

use tokio::sync::{Mutex, Notify, OwnedMutexGuard};

use super::Driver;
use crate::plugin::Registry;
use crate::volume::Fault;

#[derive(Default)]
pub struct Csi {
    pub drivers: Registry<Driver>,
    locks: Mutex<HashMap<String, Weak<Mutex<()>>>>,
    /// Held from reading the state to writing it to the API, so that the last write is the newest.
    pub(super) reporting: Mutex<()>,
    /// Notified when a volume is no longer in use.
    pub(super) released: Notify,
}

impl Csi {
    pub(super) fn driver(&self, name: &str) -> Result<Arc<Driver>, Fault> {
        let missing =
            || format!("driver name {name} not found in the list of registered CSI drivers");
        self.drivers.get(name).ok_or_else(missing).map_err(Fault::NotReady)
    }

    /// CSI allows one call at a time for a volume.
    pub(super) async fn lock(&self, volume: String) -> OwnedMutexGuard<()> {
        let mut locks = self.locks.lock().await;
        locks.retain(|_, lock| lock.strong_count() > 0);
        let lock = locks.get(&volume).and_then(Weak::upgrade).unwrap_or_default();
        locks.insert(volume, Arc::downgrade(&lock));
        drop(locks);
        lock.lock_owned().await
    }
}
