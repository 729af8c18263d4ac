//! Writes to claims. Each returns once the cache shows it.

use std::time::Duration;

use base::clock::Clock;
use client::light::resource_claim::{Claim, FINALIZER};
use client::{Cache, ObjectKey};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::api::{Patch, PatchParams};
use kube::{Api, Client, ResourceExt};
use serde_json::{Value, json};

use super::needs::{Choice, other_consumers};
use crate::cluster::PodInfo;

/// Attempts to join the consumers of a claim while other pods do.
const MAX_ATTEMPTS: usize = 20;

/// Longest wait for the cache: beyond a silent watch and the list after it.
const CACHE_TIMEOUT: Duration = Duration::from_secs(600);

pub(super) struct Writer<'a> {
    pub client: &'a Client,
    pub clock: &'a Clock,
    pub claims: &'a Cache<Claim>,
}

impl Writer<'_> {
    /// Stores the allocation, if it is new, together with the pod as a consumer.
    pub async fn reserve(&self, choice: &Choice, pod: &PodInfo) -> kube::Result<()> {
        let (api, name) = (self.api(&choice.claim), choice.claim.name_any());
        let mut claim = Claim::clone(&choice.claim);
        let mut status =
            json!({"reservedFor": [{"resource": "pods", "name": pod.key.name, "uid": pod.uid}]});
        if let Some(allocation) = &choice.allocation {
            let metadata =
                json!({"resourceVersion": claim.resource_version(), "finalizers": [FINALIZER]});
            let patch = Patch::Strategic(json!({"metadata": metadata}));
            claim = api.patch(&name, &PatchParams::default(), &patch).await?;
            status["allocation"] = json!(allocation);
            status["allocation"]["allocationTimestamp"] = json!(Time(self.clock.now()));
        }
        let mut result = self.set_status(&claim, &status).await;
        for _ in 1..MAX_ATTEMPTS {
            if !matches!(&result, Err(kube::Error::Api(status)) if status.is_conflict()) {
                break;
            }
            let newer = api.get(&name).await?;
            if newer.uid() != claim.uid()
                || newer.status.allocation != claim.status.allocation
                || newer.finalizers() != claim.finalizers()
            {
                break;
            }
            result = self.set_status(&newer, &status).await;
        }
        result
    }

    /// Removes the pod from the consumers; the last one takes the allocation with it.
    pub async fn leave(&self, claim: &Claim, pod: &PodInfo) -> kube::Result<()> {
        if other_consumers(claim, pod) == 0 {
            return self.deallocate(claim).await;
        }
        self.set_status(claim, &json!({"reservedFor": [{"$patch": "delete", "uid": pod.uid}]}))
            .await
    }

    pub async fn deallocate(&self, claim: &Claim) -> kube::Result<()> {
        self.set_status(claim, &json!({"allocation": null, "reservedFor": null, "devices": null}))
            .await
    }

    async fn set_status(&self, claim: &Claim, status: &Value) -> kube::Result<()> {
        let patch =
            json!({"metadata": {"resourceVersion": claim.resource_version()}, "status": status});
        let (name, patch) = (claim.name_any(), Patch::Strategic(patch));
        let written = self.api(claim).patch_status(&name, &PatchParams::default(), &patch).await?;
        let version = written.resource_version().and_then(|text| text.parse().ok()).unwrap_or(0);
        let mut position = self.claims.position();
        if tokio::time::timeout(CACHE_TIMEOUT, position.wait_for(|seen| *seen >= version))
            .await
            .is_err()
        {
            tracing::warn!(claim = %ObjectKey::of(claim), "a write has not reached the cache");
        }
        Ok(())
    }

    fn api(&self, claim: &Claim) -> Api<Claim> {
        Api::namespaced(self.client.clone(), &claim.namespace().unwrap_or_default())
    }
}
