//! The database as an append-only file with one line of JSON per change.
//!
//! A change is acknowledged when its line is synced to disk. An incomplete line after a crash is
//! truncated by the next operation. Each operation locks the file and first reads the lines that other
//! processes appended. When most lines are obsolete the file is compacted into a new one and renamed;
//! processes that wait for the lock detect this by the inode.

mod entry;
mod index;
mod log;

use std::path::Path;
use std::sync::{Arc, Mutex};

use async_trait::async_trait;
use certs::x509::Reason;
use time::OffsetDateTime;

use self::entry::Entry;
use self::log::Log;
use super::{CertificateRecord, Database, DatabaseError, Filter, Key, ResponseRecord};

pub struct FileDatabase(Arc<Mutex<Log>>);

impl FileDatabase {
    /// Creates the file with mode 0600 if it does not exist. In a directory it is named
    /// `certificates.jsonl`.
    pub fn open(path: &Path) -> Result<Self, DatabaseError> {
        Ok(Self(Arc::new(Mutex::new(Log::open(path)?))))
    }

    /// Runs blocking work on the blocking thread pool.
    async fn with_log<T: Send + 'static>(
        &self,
        work: impl FnOnce(&mut Log) -> Result<T, DatabaseError> + Send + 'static,
    ) -> Result<T, DatabaseError> {
        let log = Arc::clone(&self.0);
        let working = base::task::spawn_blocking(move || {
            // After a panic the index may be inconsistent and is read again.
            let mut log = log.lock().unwrap_or_else(|poisoned| {
                let mut log = poisoned.into_inner();
                log.forget();
                log
            });
            log.locked(work)
        });
        working.await.map_err(|_| DatabaseError::BrokenOff)?
    }
}

#[async_trait]
impl Database for FileDatabase {
    async fn insert(&self, record: CertificateRecord) -> Result<(), DatabaseError> {
        self.with_log(move |log| match log.index().certificates.contains_key(&record.key) {
            true => Err(DatabaseError::Exists(record.key)),
            false => log.append(Entry::Certificate(record)),
        })
        .await
    }

    async fn find(&self, key: &Key) -> Result<Option<CertificateRecord>, DatabaseError> {
        let key = key.clone();
        self.with_log(move |log| Ok(log.index().certificates.get(&key).cloned())).await
    }

    async fn list(&self, filter: Filter) -> Result<Vec<CertificateRecord>, DatabaseError> {
        self.with_log(move |log| {
            let all = log.index().certificates.values();
            Ok(all.filter(|record| filter.takes(record)).cloned().collect())
        })
        .await
    }

    async fn revoke(
        &self,
        key: &Key,
        reason: Reason,
        at: OffsetDateTime,
    ) -> Result<(), DatabaseError> {
        let key = key.clone();
        self.with_log(move |log| {
            let found = log.index().certificates.get(&key).cloned();
            let mut record = found.ok_or(DatabaseError::NotFound(key))?;
            record.revoke(reason, at);
            log.append(Entry::Certificate(record))
        })
        .await
    }

    async fn put_response(&self, record: ResponseRecord) -> Result<(), DatabaseError> {
        self.with_log(move |log| log.append(Entry::Response(record))).await
    }

    async fn find_response(&self, key: &Key) -> Result<Option<ResponseRecord>, DatabaseError> {
        let key = key.clone();
        self.with_log(move |log| Ok(log.index().responses.get(&key).cloned())).await
    }

    async fn list_responses(
        &self,
        unexpired_at: OffsetDateTime,
    ) -> Result<Vec<ResponseRecord>, DatabaseError> {
        self.with_log(move |log| {
            let all = log.index().responses.values();
            Ok(all.filter(|record| record.expiry > unexpired_at).cloned().collect())
        })
        .await
    }
}
