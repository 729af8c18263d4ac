//! Row and strategy of ServiceAccounts.

use serde_json::Value;

use super::authentication::GROUP as AUTHENTICATION;
use super::{Resource, Strategy, Verb};
use objects::fields::{entry, items_mut};

const ENFORCE_SECRETS: &str = "kubernetes.io/enforce-mountable-secrets";

pub fn row() -> Resource {
    Resource::row("ServiceAccount", "serviceaccounts", ServiceAccountStrategy)
        .returning_deleted()
        .short_names(&["sa"])
        .sub("token", Some((AUTHENTICATION, "v1", "TokenRequest")), &[Verb::Create])
}

struct ServiceAccountStrategy;

impl Strategy for ServiceAccountStrategy {
    /// Secrets are those of the account's namespace, whatever else a reference says.
    fn prepare_for_create(&self, account: &mut Value) {
        for secret in items_mut(account, "secrets").iter_mut().filter_map(Value::as_object_mut) {
            secret.retain(|field, _| field == "name");
        }
    }

    fn prepare_for_update(&self, account: &mut Value, _old: &Value) {
        self.prepare_for_create(account);
    }

    fn warnings(&self, account: &Value) -> Vec<String> {
        if entry(account, "metadata.annotations", ENFORCE_SECRETS).is_none() {
            return Vec::new();
        }
        vec![format!(
            "metadata.annotations[{ENFORCE_SECRETS}]: deprecated in v1.32+; prefer separate namespaces \
             to isolate access to mounted secrets"
        )]
    }

    fn update_warnings(&self, account: &Value, old: &Value) -> Vec<String> {
        if self.warnings(old).is_empty() { self.warnings(account) } else { Vec::new() }
    }
}
