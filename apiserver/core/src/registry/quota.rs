//! ResourceQuota admission: an object and the usage that it adds are one transaction
//! ([adr/0024](../../../../docs/adr/0024-quota-is-charged-in-the-transaction.md)).

use std::hash::{BuildHasher, RandomState};

use objects::fields::text;
use objects::quota::{Refusal, charge, is_charged_update};
use resources::Status;
use resources::status::{Target, Trigger};
use serde_json::Value;
use tokio::sync::Mutex;

use super::core::Registry;
use super::scope::Scope;
use super::storage::{Commit, Committed, Companion, refused};
use super::write::MAX_ATTEMPTS;

/// Charged writes that can be in progress at once, each in another namespace.
const LOCKS: usize = 32;

/// Queues of the writers to a namespace's quotas. They only save conflicts: the transaction decides.
#[derive(Default)]
pub(super) struct QuotaLocks {
    hasher: RandomState,
    locks: [Mutex<()>; LOCKS],
}

impl Registry {
    /// The quotas that a write raises, as they would be after it.
    pub(super) fn charges(
        &self,
        scope: &Scope<'_>,
        object: &Value,
        old: Option<&Value>,
    ) -> Result<Vec<Companion>, Status> {
        let mut charged = Vec::new();
        let Some(quotas) = &self.admission.quotas else { return Ok(charged) };
        if quotas.cache.is_empty() || scope.namespace.is_empty() || scope.is_own() {
            return Ok(charged);
        }
        let row = &scope.kind.row;
        let resource = match &*row.group {
            "" => row.plural.to_string(),
            group => format!("{}.{group}", row.plural),
        };
        if old.is_some_and(|old| !is_charged_update(&resource, scope.subresource, object, old)) {
            return Ok(charged);
        }
        let target = scope.kind.target(text(object, "metadata.name"));
        for entry in quotas.cached_in(scope.namespace) {
            let key = quotas.key(scope.namespace, entry.name());
            // The create of a quota that exists fails anyway, and a transaction writes a key once.
            if key == scope.kind.key(scope.namespace, target.name) {
                continue;
            }
            let (mut quota, managed) = quotas.decode_owned(&entry.value()?)?;
            let raised = charge(&quota, &resource, object, old, self.sources.now())
                .map_err(|refusal| forbidden(target, &refusal))?;
            if raised.is_empty() {
                continue;
            }
            for (limit, used) in raised {
                quota["status"]["used"][limit] = used.to_string().into();
            }
            let value = quotas.encode(&quota, &managed);
            charged.push(Companion { key, expected: entry.mod_revision, value });
        }
        Ok(charged)
    }

    /// Commits a write with its charges.
    pub(super) async fn commit_charged(
        &self,
        scope: &Scope<'_>,
        commit: Commit,
        object: &Value,
        old: Option<&Value>,
    ) -> Result<Committed, Status> {
        let QuotaLocks { hasher, locks } = &self.admission.quota_locks;
        let _turn = locks[hasher.hash_one(scope.namespace) as usize % LOCKS].lock().await;
        for _ in 0..MAX_ATTEMPTS {
            self.catch_up().await?;
            let quotas = self.charges(scope, object, old)?;
            match self.storage.commit_with(commit.clone(), quotas).await.map_err(refused)? {
                // The object is as expected, so it is a quota that has changed.
                Committed::Moved(kv)
                    if kv.as_ref().map_or(0, |kv| kv.mod_revision) == commit.expected => {}
                outcome => return Ok(outcome),
            }
        }
        Err(self.too_contended(scope))
    }
}

fn forbidden(target: Target<'_>, refusal: &Refusal) -> Status {
    let trigger = matches!(refusal, Refusal::Exceeded { .. }).then_some(Trigger::ExceededQuota);
    Status { trigger, ..Status::forbidden(target, &refusal.to_string()) }
}
