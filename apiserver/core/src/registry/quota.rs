//! ResourceQuota admission: an object and the usage that it adds are one transaction
//! ([design](../../../../docs/design/apiserver.md#writes)).

use std::pin::pin;
use std::task::Poll;

use bytes::Bytes;
use objects::fields::text;
use objects::quota::{Refusal, charge, is_charged_update};
use resources::Status;
use resources::status::{Target, Trigger};
use serde_json::Value;
use store_contract::CompareTarget;

use super::core::Registry;
use super::forecast::Forecast;
use super::lines::Place;
use super::scope::Scope;
use super::storage::{Commit, Committed, Companion, refused};
use super::write::MAX_CONFLICTS;

/// The line of all writers of a namespace's quotas, since one write may charge several. No object has this key.
pub(super) fn quota_line(namespace: &str) -> Bytes {
    format!("quotas of {namespace}").into()
}

impl Registry {
    /// The quotas that a write raises, as they would be after it.
    pub(super) fn charges(
        &self,
        scope: &Scope<'_>,
        object: &Value,
        old: Option<&Value>,
    ) -> Result<Vec<Companion>, Status> {
        self.charges_after(&Forecast::new(), scope, object, old)
    }

    /// The same on top of the charges in flight.
    fn charges_after(
        &self,
        forecast: &Forecast,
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
        let raise = |before: &Bytes| -> Result<Option<Bytes>, Status> {
            let (mut quota, managed) = quotas.decode_owned(before)?;
            let raised = charge(&quota, &resource, object, old, self.sources.now())
                .map_err(|refusal| forbidden(target, &refusal))?;
            if raised.is_empty() {
                return Ok(None);
            }
            for (limit, used) in raised {
                quota["status"]["used"][limit] = used.to_string().into();
            }
            Ok(Some(quotas.encode(&quota, &managed)))
        };
        for entry in quotas.cached_in(scope.namespace) {
            let key = quotas.key(scope.namespace, entry.name());
            // The create of a quota that exists fails anyway, and a transaction writes a key once.
            if key == scope.kind.key(scope.namespace, target.name) {
                continue;
            }
            // A forecast may never come true, so only a stored quota can refuse a write or let it pass for free.
            if let Some(before) = forecast.get(&key)
                && let Ok(Some(value)) = raise(before)
            {
                let expected = CompareTarget::Value(before.clone());
                charged.push(Companion { key, expected, value });
            } else if let Some(value) = raise(&entry.value()?)? {
                let expected = CompareTarget::ModRevision(entry.mod_revision);
                charged.push(Companion { key, expected, value });
            }
        }
        Ok(charged)
    }

    /// Commits a write with its charges, which were `estimate` before it joined the line.
    ///
    /// The first attempt does not wait for the charges in flight, so that all share a flush. Later attempts build on
    /// stored quotas, and keep the turn until they succeed.
    pub(super) async fn commit_charged(
        &self,
        scope: &Scope<'_>,
        commit: Commit,
        object: &Value,
        old: Option<&Value>,
        estimate: &[Companion],
    ) -> Result<Committed, Status> {
        let mut place = self.storage.lines.join(quota_line(scope.namespace)).await;
        // In this order, a charge that has just ended is in the forecast or in the cache.
        let forecast = self.admission.forecasts.get(estimate);
        self.catch_up().await?;
        let quotas = self.charges_after(&forecast, scope, object, old)?;
        let mut outcome = self.commit_pipelined(&mut place, commit.clone(), quotas).await?;
        let mut conflicts = 0;
        while is_quota_conflict(&outcome, &commit) {
            conflicts += 1;
            if conflicts == MAX_CONFLICTS {
                return Err(self.too_contended(scope));
            }
            place.wait().await;
            self.catch_up().await?;
            let quotas = self.charges(scope, object, old)?;
            outcome = self.storage.commit_with(commit.clone(), quotas).await.map_err(refused)?;
        }
        Ok(outcome)
    }

    /// Commits, and passes the turn on as soon as the transaction is on its way.
    async fn commit_pipelined(
        &self,
        place: &mut Place<'_>,
        commit: Commit,
        quotas: Vec<Companion>,
    ) -> Result<Committed, Status> {
        let _in_flight = self.admission.forecasts.publish(&quotas);
        let mut sending = pin!(self.storage.commit_with(commit, quotas));
        // The first poll queues the transaction in the store. A successor that still overtakes it fails its comparison.
        if let Poll::Ready(outcome) = futures::poll!(&mut sending) {
            return outcome.map_err(refused);
        }
        place.pass_turn();
        sending.await.map_err(refused)
    }
}

/// True if a transaction has failed although its object was as expected.
fn is_quota_conflict(outcome: &Committed, commit: &Commit) -> bool {
    let Committed::Moved(found) = outcome else { return false };
    found.as_ref().map_or(0, |kv| kv.mod_revision) == commit.expected
}

fn forbidden(target: Target<'_>, refusal: &Refusal) -> Status {
    let trigger = matches!(refusal, Refusal::Exceeded { .. }).then_some(Trigger::ExceededQuota);
    Status { trigger, ..Status::forbidden(target, &refusal.to_string()) }
}
