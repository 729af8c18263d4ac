//! Hooks of APIServices: those of this server are available at once.

use api::resource::apiregistration::api_service::verdict;
use api::resource::fields::has;
use serde_json::{Value, json};

use super::{Context, Hooks};
use crate::clock::time_text;

pub struct ApiServiceHooks;

impl Hooks for ApiServiceHooks {
    fn prepare_for_create(&self, api: &mut Value, context: &Context<'_>) {
        if !has(api, "spec.service") {
            api["status"] = json!({"conditions": [condition(api, false, &time_text(context.now))]});
        }
    }
}

/// The condition `Available` as of `since`.
pub fn condition(api: &Value, service_exists: bool, since: &str) -> Value {
    let (status, reason, message) = verdict(api, service_exists);
    json!({"type": "Available", "status": status, "reason": reason, "message": message,
        "lastTransitionTime": since})
}
