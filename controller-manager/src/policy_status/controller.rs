//! The check of one policy, once for each generation.

use cel::Schema;
use kube::api::ListParams;
use serde_json::json;

use super::object::Policy;
use super::plan::{MAX_KINDS, type_checking, versions};
use crate::context::{Context, reader};
use crate::error::Result;
use crate::kit::dynamic::{Kind, Kinds};
use crate::kit::{Collection, Controller, Reconciler, Requeue, Session};
use crate::objects::Definition;

pub async fn run(context: Context) {
    Controller::new(&context, Policies).run().await;
}

struct Policies;

impl Reconciler for Policies {
    type Object = Policy;
    const ACCOUNT: &'static str = "validatingadmissionpolicy-status-controller";

    fn concerns(policy: &Policy) -> bool {
        policy.status.observed_generation < policy.metadata.generation
    }

    async fn reconcile(&self, api: &Session, policy: &Policy) -> Result<Requeue> {
        let served = Kinds::discover(&api.client).await?;
        let (spec, mut kinds) = (&policy.spec, Vec::new());
        for kind in served.iter() {
            let resource = &kind.resource;
            for version in versions(spec, &resource.group, &resource.plural) {
                if kinds.len() < MAX_KINDS
                    && let Some(schema) = schema(api, kind, version).await?
                {
                    kinds.push((
                        format!("{}/{version}, Kind={}", resource.group, resource.kind),
                        schema,
                    ));
                }
            }
        }
        let mut params = None;
        if let Some(named) = &spec.param_kind
            && let Some(kind) = served.find(&named.api_version, &named.kind)
        {
            params =
                schema(api, kind, named.api_version.rsplit('/').next().unwrap_or_default()).await?;
        }
        let checked = type_checking(spec, &kinds, &params.unwrap_or_else(Schema::any));
        let status =
            json!({"observedGeneration": policy.metadata.generation, "typeChecking": checked});
        api.apply("validatingadmissionpolicy-status", policy, json!({"status": status}))
            .await
            .map(|()| None)
    }
}

async fn schema(api: &Session, kind: &Kind, version: &str) -> Result<Option<Schema>> {
    let mut schema = Schema::of_kind(&kind.resource.group, version, &kind.resource.kind);
    if schema.is_none() {
        // The controller's own role cannot read definitions.
        let client = (api.context.connector)(reader());
        let named =
            ListParams::default().fields(&format!("metadata.name={}", kind.group_resource()));
        let read = |definition: Definition| {
            let found = definition.spec.versions.iter().find(|known| known.name == version);
            schema = found
                .and_then(|found| Schema::from_openapi(&found.schema.open_api_v3_schema, true));
        };
        Collection::of::<Definition>(&client, "").for_each_selected(named, read).await?;
    }
    Ok(schema)
}
