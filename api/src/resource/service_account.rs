//! Row and strategy of ServiceAccounts.

use serde_json::Value;

use super::age::age;
use super::authentication::GROUP as AUTHENTICATION;
use super::fields::{items, text};
use super::{Column, Resource, Strategy, Verb};

pub fn row() -> Resource {
    Resource::row("ServiceAccount", "serviceaccounts", ServiceAccountStrategy)
        .returning_deleted()
        .short_names(&["sa"])
        .sub("token", Some((AUTHENTICATION, "v1", "TokenRequest")), &[Verb::Create])
        .columns(vec![
            Column::object_name(),
            Column::new("Secrets", "string", "Number of secrets the account may use."),
            Column::age(),
        ])
}

struct ServiceAccountStrategy;

impl Strategy for ServiceAccountStrategy {
    fn cells(&self, account: &Value, now: i64) -> Option<Vec<Value>> {
        Some(vec![
            text(account, "metadata.name").into(),
            items(account, "secrets").len().into(),
            age(account, now).into(),
        ])
    }
}
