//! Controllers that let deleted claims, volumes and classes go once nothing uses them.

use client::Delta;
use client::light::Pod;

use super::plan::{has_users, is_bound, is_held, mounts};
use crate::context::Context;
use crate::error::Result;
use crate::kit::{Controller, Reconciler, Requeue, Session};
use crate::objects::{AttributesClass, Claim, Light, Volume};

const CLAIM_FINALIZER: &str = "kubernetes.io/pvc-protection";
const VOLUME_FINALIZER: &str = "kubernetes.io/pv-protection";
const CLASS_FINALIZER: &str = "kubernetes.io/vac-protection";

/// Runs until cancelled.
pub async fn run(context: Context) {
    let claims = Controller::new(&context, Claims).watches::<Pod>(|delta, api| {
        if let Delta::Deleted(pod) = delta {
            for volume in &pod.spec.volumes {
                api.queue(pod.namespace(), &volume.claim_name(pod.name()));
            }
        }
    });
    let classes = Controller::new(&context, Classes)
        .watches::<Claim>(|_, api| api.queue_matching(Classes::concerns))
        .watches::<Volume>(|_, api| api.queue_matching(Classes::concerns));
    tokio::join!(claims.run(), Controller::new(&context, Volumes).run(), classes.run());
}

struct Claims;

impl Reconciler for Claims {
    type Object = Claim;
    const ACCOUNT: &'static str = "pvc-protection-controller";
    const WORKERS: usize = 2;

    fn concerns(claim: &Claim) -> bool {
        is_held(claim, CLAIM_FINALIZER)
    }

    async fn reconcile(&self, api: &Session, claim: &Claim) -> Result<Requeue> {
        let (namespace, name) = (claim.namespace(), claim.name());
        let mut is_used = api.pods_with_claim(namespace, name).iter().any(|pod| mounts(pod, name));
        if !is_used {
            // Read live: a Pod that was just bound may not be in the cache.
            let pods = api.objects::<Pod>(namespace);
            pods.for_each(|pod: Pod| is_used |= mounts(&pod, name)).await?;
        }
        if !is_used {
            api.remove_finalizer(claim, CLAIM_FINALIZER).await?;
        }
        Ok(None)
    }
}

struct Volumes;

impl Reconciler for Volumes {
    type Object = Volume;
    const ACCOUNT: &'static str = "pv-protection-controller";

    fn concerns(volume: &Volume) -> bool {
        is_held(volume, VOLUME_FINALIZER) && !is_bound(volume)
    }

    async fn reconcile(&self, api: &Session, volume: &Volume) -> Result<Requeue> {
        api.remove_finalizer(volume, VOLUME_FINALIZER).await.map(|()| None)
    }
}

struct Classes;

impl Reconciler for Classes {
    type Object = AttributesClass;
    const ACCOUNT: &'static str = "volumeattributesclass-protection-controller";

    fn concerns(class: &AttributesClass) -> bool {
        is_held(class, CLASS_FINALIZER)
    }

    async fn reconcile(&self, api: &Session, class: &AttributesClass) -> Result<Requeue> {
        if !has_users(class.name(), &api.cache().list(), &api.cache().list()) {
            api.remove_finalizer(class, CLASS_FINALIZER).await?;
        }
        Ok(None)
    }
}
