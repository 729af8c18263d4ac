//! Claims from templates, and reservations for Pods that have bypassed the scheduler.

use client::Delta;
use client::cache::Term;
use client::light::resource_claim::{Claim, Consumer};
use client::light::{DeviceClaim, Pod};
use serde_json::{Value, json};

use super::objects::{ACCOUNT, POD_CLAIM_NAME, Template};
use crate::context::Context;
use crate::error::Result;
use crate::kit::{Cached, Controller, Reconciler, Requeue, Session, owner};
use crate::objects::Light;

/// Longest prefix of a generated name, without its dash.
const MAX_PREFIX: usize = 56;

/// Runs until cancelled.
pub async fn run(context: Context) {
    let controller = Controller::new(&context, Templates);
    controller.watches::<Template>(queue_users).watches::<Claim>(queue_users).run().await;
}

fn queue_users<K: Cached>(delta: &Delta<K>, api: &Session) {
    let object = delta.object();
    api.queue_with::<Pod>(by_source, Term::of((object.namespace(), object.name())));
}

/// Index of Pods by the claims and templates that they name.
fn by_source(pod: &Pod) -> Vec<Term> {
    let claims = pod.spec.resource_claims.iter().chain(&pod.status.resource_claim_statuses);
    let names =
        claims.flat_map(|claim| [&claim.resource_claim_name, &claim.resource_claim_template_name]);
    names.flatten().map(|name| Term::of((pod.namespace(), name))).collect()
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
            // What an apply leaves out is removed.
            let is_kept = |old: &&DeviceClaim| statuses.iter().all(|new| new["name"] != *old.name);
            let kept = pod.status.resource_claim_statuses.iter().filter(is_kept);
            let kept = kept
                .map(|old| json!({"name": old.name, "resourceClaimName": old.resource_claim_name}));
            let all: Vec<_> = kept.chain(statuses.iter().cloned()).collect();
            api.apply(
                "ResourceClaimController",
                pod,
                json!({"status": {"resourceClaimStatuses": all}}),
            )
            .await?;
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
    let is_reserved = claim.consumers().iter().any(|consumer| consumer.uid == pod.uid());
    if is_reserved
        || pod.spec.node_name.is_none()
        || !claim.is_allocated()
        || claim.is_terminating()
    {
        return Ok(());
    }
    let (name, uid) = (pod.name().to_owned(), pod.uid().to_owned());
    let consumer = Consumer { api_group: String::new(), resource: "pods".to_owned(), name, uid };
    let consumers = [claim.consumers(), &[consumer]].concat();
    api.update(claim, json!({"status": {"reservedFor": consumers}})).await
}
