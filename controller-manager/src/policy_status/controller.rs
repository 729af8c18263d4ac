//! The check of one policy, once for each generation.

use cel::Schema;
use kube::api::ListParams;
use objects::fields::{items, text};
use serde_json::json;

use super::plan::{MAX_KINDS, type_checking, versions};
use crate::context::Context;
use crate::dynamic::{Kind, Kinds};
use crate::error::{Result, failed};
use crate::kit::{Controller, Reconciler, Requeue, Session};
use crate::listing;
use crate::objects::ValidatingPolicy;
use crate::run::reader;

const DEFINITIONS: &str = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";

pub async fn run(context: Context) {
    Controller::new(&context, Policies).run().await;
}

struct Policies;

impl Reconciler for Policies {
    type Object = ValidatingPolicy;
    const ACCOUNT: &'static str = "validatingadmissionpolicy-status-controller";

    fn concerns(policy: &ValidatingPolicy) -> bool {
        policy.status["observedGeneration"].as_i64() < policy.metadata.generation
    }

    async fn reconcile(&self, api: &Session, policy: &ValidatingPolicy) -> Result<Requeue> {
        let served = Kinds::discover(&api.client).await.map_err(failed(|| "discover resources"))?;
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
        let api_version = text(spec, "paramKind.apiVersion");
        let params = match served.find(api_version, text(spec, "paramKind.kind")) {
            Some(kind) => {
                schema(api, kind, api_version.rsplit('/').next().unwrap_or_default()).await?
            }
            None => None,
        };
        let checked = type_checking(spec, &kinds, &params.unwrap_or_else(Schema::any));
        let status =
            json!({"observedGeneration": policy.metadata.generation, "typeChecking": checked});
        api.update(policy, json!({"status": status})).await.map(|()| None)
    }
}

async fn schema(api: &Session, kind: &Kind, version: &str) -> Result<Option<Schema>> {
    let mut schema = Schema::of_kind(&kind.resource.group, version, &kind.resource.kind);
    if schema.is_none() {
        // The controller's own role cannot read definitions.
        let client = (api.context.connector)(reader());
        let named =
            ListParams::default().fields(&format!("metadata.name={}", kind.group_resource()));
        listing::for_each(&client, DEFINITIONS, named, &mut |definition| {
            let found =
                items(definition, "spec.versions").iter().find(|known| known["name"] == version);
            schema = found
                .and_then(|found| Schema::from_openapi(&found["schema"]["openAPIV3Schema"], true));
        })
        .await?;
    }
    Ok(schema)
}
