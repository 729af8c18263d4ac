//! Row and strategy of ServiceAccounts.

use serde_json::Value;

use super::authentication::GROUP as AUTHENTICATION;
use super::{Column, Resource, Strategy, Verb};
use objects::fields::items_mut;

pub fn row() -> Resource {
    Resource::row("ServiceAccount", "serviceaccounts", ServiceAccountStrategy)
        .returning_deleted()
        .short_names(&["sa"])
        .sub("token", Some((AUTHENTICATION, "v1", "TokenRequest")), &[Verb::Create])
        .columns(vec![
            Column::object_name(),
            Column::new("Secrets", "string", "Number of secrets the account may use.")
                .count("secrets"),
            Column::age(),
        ])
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
}
