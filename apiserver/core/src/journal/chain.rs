//! Chains of differences. The base of a difference is the former value of its key's next record, or the present object,
//! so a record depends only on later ones.

use std::collections::{HashMap, VecDeque};
use std::sync::{Arc, Mutex, PoisonError};

use bytes::Bytes;
use store_contract::{Damaged, Error};

use super::read::View;
use super::record::{Action, Record};
use super::{difference, pack};

/// An update keeps its whole value by chance, so that no server has to count. Chains have this length on average, or
/// these bytes.
const MEAN_LINKS: usize = 64;
const MEAN_BYTES: usize = 512 << 10;
/// Readers follow a chain for this many times the mean, which one in 10^13 exceeds. The former state of a longer chain
/// counts as unknown.
const MAX_MEANS: usize = 32;
/// Larger values are compared off the threads that serve requests.
const INLINE_BYTES: usize = 32 << 10;
/// Limits of the values that a view remembers.
const REMEMBERED_VALUES: usize = 128;
const REMEMBERED_BYTES: usize = 4 << 20;

/// The part of a mean chain that a difference takes, in bytes.
fn link_weight(difference: &[u8]) -> usize {
    difference.len().clamp(MEAN_BYTES / MEAN_LINKS, MEAN_BYTES)
}

impl Record {
    /// False for the steps of a deletion, and for endpoints, which controllers rewrite without a record.
    fn may_have_difference(&self) -> bool {
        self.is_plain_update()
            && !self.is("", "endpoints")
            && !self.is("discovery.k8s.io", "endpointslices")
    }

    /// True for an update that is no step of a deletion.
    pub fn is_plain_update(&self) -> bool {
        self.action() == Action::Updated && !self.is_sequel()
    }

    /// The record with its difference from the value `new`, where that pays. `chance` is a random number.
    pub async fn relative_to(self: Arc<Self>, new: Bytes, chance: u32) -> Arc<Self> {
        let size = self.former.len();
        if size < difference::MIN_BYTES || !self.may_have_difference() {
            return self;
        }
        let former = self.former.clone();
        let found = compute(size + new.len(), move || difference::between(&new, &former)).await;
        match found.filter(|it| link_weight(it) <= chance as usize % MEAN_BYTES) {
            Some(former) => {
                Arc::new(Self { former, whole_bytes: size as u64, ..Arc::unwrap_or_clone(self) })
            }
            None => self,
        }
    }
}

pub(super) async fn compute(
    bytes: usize,
    work: impl FnOnce() -> Option<Vec<u8>> + Send + 'static,
) -> Option<Bytes> {
    let result =
        if bytes <= INLINE_BYTES { work() } else { base::task::spawn_blocking(work).await.ok()? };
    result.map(Bytes::from)
}

/// The values that a view has computed last, by revision. With them, a list follows each chain only once.
#[derive(Default)]
pub(super) struct Remembered {
    latest: Mutex<VecDeque<(i64, Bytes)>>,
    /// Prefetched values, which the view's reservation covers.
    pinned: Mutex<HashMap<i64, Bytes>>,
}

impl Remembered {
    pub fn pin(&self, revision: i64, value: Bytes) {
        self.pinned.lock().unwrap_or_else(PoisonError::into_inner).insert(revision, value);
    }

    fn get(&self, wanted: i64) -> Option<Bytes> {
        if let Some(value) = self.pinned.lock().unwrap_or_else(PoisonError::into_inner).get(&wanted)
        {
            return Some(value.clone());
        }
        let values = self.latest.lock().unwrap_or_else(PoisonError::into_inner);
        values.iter().find(|(revision, _)| *revision == wanted).map(|(_, value)| value.clone())
    }

    fn insert(&self, revision: i64, value: Bytes) {
        let mut values = self.latest.lock().unwrap_or_else(PoisonError::into_inner);
        values.truncate(REMEMBERED_VALUES - 1);
        values.push_front((revision, value));
        let mut bytes = 0;
        values.retain(|(_, value)| {
            bytes += value.len();
            bytes <= REMEMBERED_BYTES
        });
    }
}

impl View<'_> {
    /// A record's whole former value in clear. `None` if there was none, it is erased, no key opens it, or a write
    /// without a record has changed its base.
    pub async fn former(&self, record: &Record) -> Result<Option<Bytes>, Error> {
        let mut links = Vec::new();
        let mut weight = 0;
        let mut current = record.clone();
        let end = loop {
            if let Some(value) = self.remembered.get(current.revision) {
                break Some(value);
            }
            let link = match self.stored(&current).await? {
                Some(value) if difference::is_difference(&value) => value,
                whole => break whole,
            };
            weight += link_weight(&link);
            if weight > MAX_MEANS * MEAN_BYTES {
                break None;
            }
            links.push((current.revision, link));
            match self.successor(&current).await? {
                Some(next) => current = next,
                None => break self.present(&record.key).await?,
            }
        };
        let Some(mut value) = end else { return Ok(None) };
        while let Some((revision, link)) = links.pop() {
            let former = compute(value.len(), move || difference::apply(&value, &link)).await;
            let Some(former) = former else { return Ok(None) };
            self.remembered.insert(revision, former.clone());
            value = former;
        }
        Ok(Some(value))
    }

    /// A record's value or difference in clear.
    pub(super) async fn stored(&self, record: &Record) -> Result<Option<Bytes>, Error> {
        let mut former = record.former.clone();
        if !record.large.is_empty()
            && let Some(kv) = self.get(record.large.clone()).await?
        {
            former = pack::single(&kv)?.map(|copy| copy.former).unwrap_or_default();
        }
        self.reveal(&record.key, former).await
    }

    async fn present(&self, key: &Bytes) -> Result<Option<Bytes>, Error> {
        match self.get(key.clone()).await?.map(|kv| kv.value.read()) {
            None | Some(Err(Damaged::Lost)) => Ok(None),
            Some(value) => self.reveal(key, value?).await,
        }
    }

    async fn reveal(&self, key: &[u8], value: Bytes) -> Result<Option<Bytes>, Error> {
        match &self.journal.encryption {
            _ if value.is_empty() => Ok(None),
            Some(encryption) => encryption.reveal_former(key, value).await,
            None => Ok(Some(value).filter(|it| !crate::encryption::is_encrypted(it))),
        }
    }
}
