//! Exclusion of backups and pruning, which could remove a chunk that a backup counts on.
//!
//! Each side announces itself and then looks for the other, so at least one of them sees the other. Pruning
//! yields; a backup waits. The entry of a killed process expires.

use std::time::Duration;

use super::storage::Storage;

const LOCKS: &str = "locks";

pub struct Activity {
    name: &'static str,
    pub lifetime: Duration,
}

pub const BACKUP: Activity = Activity { name: "backup", lifetime: Duration::from_secs(24 * 3600) };
pub const PRUNE: Activity = Activity { name: "prune", lifetime: Duration::from_secs(600) };

pub struct Lock<'a> {
    storage: &'a dyn Storage,
    name: String,
}

impl Activity {
    pub fn announce<'a>(&self, storage: &'a dyn Storage) -> anyhow::Result<Lock<'a>> {
        let end = (jiff::Timestamp::now() + self.lifetime).as_second();
        let name = format!("{}-{:016x}-{end}", self.name, rand::random::<u64>());
        storage.put(LOCKS, &name, self.name.into())?;
        Ok(Lock { storage, name })
    }

    /// Removes expired entries on the way.
    pub fn is_under_way(&self, storage: &dyn Storage) -> anyhow::Result<bool> {
        for name in storage.list(LOCKS)?.iter().filter(|name| name.starts_with(self.name)) {
            match name.rsplit('-').next().and_then(|end| end.parse::<i64>().ok()) {
                Some(end) if end > jiff::Timestamp::now().as_second() => return Ok(true),
                Some(_) => storage.delete(LOCKS, name)?,
                None => {}
            }
        }
        Ok(false)
    }
}

impl Drop for Lock<'_> {
    fn drop(&mut self) {
        if let Err(error) = self.storage.delete(LOCKS, &self.name) {
            tracing::warn!("the lock {} stays until it expires: {error:#}", self.name);
        }
    }
}
