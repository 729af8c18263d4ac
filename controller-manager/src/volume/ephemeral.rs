//! Claims of generic ephemeral volumes, owned by their Pod.

use client::light::{Claim, ClaimVolume, Pod};
use client::{Delta, ObjectKey};
use objects::fields::items;
use serde_json::json;

use crate::context::Context;
use crate::error::Result;
use crate::kit::{Controller, Reconciler, Requeue, Session, owner};
use crate::objects::Light;

/// Runs until cancelled.
pub async fn run(context: Context) {
    let controller = Controller::new(&context, Ephemeral).watches::<Claim>(|delta, api| {
        let Delta::Deleted(claim) = delta else { return };
        // The name is `<pod>-<volume>`, and the claim may have been in another Pod's way.
        for (end, _) in claim.name().match_indices('-') {
            api.queue(claim.namespace(), &claim.name()[..end]);
        }
    });
    controller.run().await;
}

struct Ephemeral;

impl Reconciler for Ephemeral {
    type Object = Pod;
    const ACCOUNT: &'static str = "ephemeral-volume-controller";
    const SOURCE: &'static str = "ephemeral_volume";

    fn concerns(pod: &Pod) -> bool {
        !pod.is_terminating() && pod.spec.volumes.iter().any(|volume| volume.ephemeral.is_some())
    }

    async fn reconcile(&self, api: &Session, pod: &Pod) -> Result<Requeue> {
        for volume in &pod.spec.volumes {
            let warn = |cause: String| {
                api.warning(
                    pod,
                    "FailedBinding",
                    &format!("ephemeral volume {}: {cause}", volume.name),
                )
            };
            match api.cache::<Claim>().find(pod.namespace(), &volume.claim_name(pod.name())) {
                _ if volume.ephemeral.is_none() => {}
                Some(claim) if owner::controls(pod, &claim.metadata) => {}
                Some(claim) => {
                    let (claim, pod) = (ObjectKey::of(&*claim), ObjectKey::of(pod));
                    warn(format!("PVC {claim} was not created for pod {pod} (pod is not owner)"));
                }
                None => {
                    create(api, pod, volume).await.inspect_err(|error| warn(error.message()))?
                }
            }
        }
        Ok(None)
    }
}

async fn create(api: &Session, pod: &Pod, volume: &ClaimVolume) -> Result<()> {
    // The cache lacks the template, which is carried through whole.
    let whole = api.objects::<Pod>(pod.namespace()).read(pod.name()).await?;
    let source = items(&whole, "spec.volumes").iter().find(|source| source["name"] == *volume.name);
    let Some(source) = source else { return Ok(()) };
    let mut claim = source["ephemeral"]["volumeClaimTemplate"].clone();
    claim["metadata"]["name"] = volume.claim_name(pod.name()).into();
    claim["metadata"]["ownerReferences"] = json!([owner::reference(pod)]);
    api.create::<Claim>(pod.namespace(), claim).await.map(drop)
}
