//! Claims from templates, and reservations for Pods that have bypassed the scheduler.

use client::light::{DeviceClaim, Pod};
use client::{Cache, ObjectKey};
use kube::api::Patch;
use serde_json::{Value, json};

use super::objects::{ACCOUNT, Claim, POD_CLAIM_NAME, Template};
use crate::context::Context;
use crate::error::{Result, failed};
use crate::kit::{Controller, Queue, Reconciler, Requeue, Session};
use crate::objects::Light;
use crate::{owner, write};

/// Longest prefix of a generated name, without its dash.
const MAX_PREFIX: usize = 56;

/// Runs until cancelled.
pub async fn run(context: Context) {
    let (of_templates, of_claims) = (context.caches.pods.clone(), context.caches.pods.clone());
    Controller::new(&context, Templates)
        .watches::<Template>(move |delta, queue| {
            queue_users(&of_templates, &**delta.object(), queue)
        })
        .watches::<Claim>(move |delta, queue| queue_users(&of_claims, &**delta.object(), queue))
        .run()
        .await;
}

fn queue_users(pods: &Cache<Pod>, object: &impl Light, queue: &Queue) {
    for pod in pods.list_namespace(object.namespace()) {
        let claims = pod.spec.resource_claims.iter().chain(&pod.status.resource_claim_statuses);
        let mut names = claims
            .flat_map(|claim| [&claim.resource_claim_name, &claim.resource_claim_template_name]);
        if names.any(|name| name.as_deref() == Some(object.name())) {
            queue.add(ObjectKey::of(&*pod));
        }
    }
}

struct Templates;

impl Reconciler for Templates {
    type Object = Pod;
    const ACCOUNT: &'static str = ACCOUNT;
    const SOURCE: &'static str = "resource_claim";

    fn concerns(pod: &Pod) -> bool {
        !pod.spec.resource_claims.is_empty() && pod.is_active()
    }

    async fn reconcile(&self, api: &Session, pod: &Pod) -> Result<Requeue> {
        let mut statuses = Vec::new();
        for reference in pod.device_claims().collect::<Vec<_>>() {
            let name = reference.resource_claim_name.as_deref().unwrap_or_default();
            let claim = api.cache::<Claim>().find(pod.namespace(), name);
            let is_named = reference.resource_claim_template_name.is_none();
            if let Some(claim) =
                claim.filter(|claim| is_named || owner::controls(pod, &claim.metadata))
            {
                reserve(api, pod, &claim).await?;
            } else if !is_named && let Some(name) = ensure(api, pod, &reference).await? {
                statuses.push(json!({"name": reference.name, "resourceClaimName": name}));
            }
        }
        if !statuses.is_empty() {
            let patch = json!({"metadata": {"uid": pod.uid()}, "status": {"resourceClaimStatuses": statuses}});
            write::patch_status::<Pod>(
                &api.client,
                pod.namespace(),
                pod.name(),
                &Patch::Strategic(patch),
            )
            .await
            .map_err(failed(|| format!("name the claims of Pod {}", pod.name())))?;
        }
        Ok(None)
    }
}

/// The name of the Pod's own claim; `None` while the template is missing.
async fn ensure(api: &Session, pod: &Pod, reference: &DeviceClaim) -> Result<Option<String>> {
    let owned = api.controlled::<Claim>(pod);
    if let Some(claim) =
        owned.iter().find(|claim| claim.annotation(POD_CLAIM_NAME) == Some(&reference.name))
    {
        return Ok(Some(claim.name().to_owned()));
    }
    let warn = |cause: String| {
        api.warning(
            pod,
            "FailedResourceClaimCreation",
            &format!("PodResourceClaim {}: {cause}", reference.name),
        );
    };
    let name = reference.resource_claim_template_name.as_deref().unwrap_or_default();
    let Some(template) = api.cache::<Template>().find(pod.namespace(), name) else {
        warn(format!("resource claim template {name:?} not found"));
        return Ok(None);
    };
    let created =
        api.create::<Claim>(pod.namespace(), instance(&template, pod, &reference.name)).await;
    Ok(Some(created.inspect_err(|error| warn(error.message()))?.name().to_owned()))
}

fn instance(template: &Template, pod: &Pod, name: &str) -> Value {
    let prefix: String = format!("{}-{name}", pod.name()).chars().take(MAX_PREFIX).collect();
    let metadata = json!({
        "generateName": format!("{}-", prefix.trim_end_matches('.')),
        "annotations": {POD_CLAIM_NAME: name},
        "ownerReferences": [owner::reference(pod)],
    });
    objects::patch::merge(&template.spec, &json!({"metadata": metadata}))
}

async fn reserve(api: &Session, pod: &Pod, claim: &Claim) -> Result<()> {
    let is_reserved = claim.consumers().iter().any(|consumer| consumer["uid"] == pod.uid());
    if is_reserved
        || pod.spec.node_name.is_none()
        || !claim.is_allocated()
        || claim.is_terminating()
    {
        return Ok(());
    }
    let consumer = json!({"resource": "pods", "name": pod.name(), "uid": pod.uid()});
    let consumers = [claim.consumers(), &[consumer]].concat();
    api.update(claim, json!({"status": {"reservedFor": consumers}})).await
}
