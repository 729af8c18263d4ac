//! Resources of admissionregistration.k8s.io: webhooks and policies that check and change writes.

mod binding;
mod expression;
mod match_resources;
mod mutating_policy;
mod rule;
mod validating_policy;
mod webhook;
mod webhook_client;
mod webhook_configuration;

use crate::resource::{Column, Resource, Strategy};

const GROUP: &str = "admissionregistration.k8s.io";

pub fn rows() -> Vec<Resource> {
    vec![
        mutating_policy::row(),
        binding::mutating_row(),
        webhook_configuration::mutating_row(),
        validating_policy::row(),
        binding::validating_row(),
        webhook_configuration::validating_row(),
    ]
}

/// The common part of this group's kinds.
fn row(
    kind: &'static str,
    plural: &'static str,
    strategy: impl Strategy + 'static,
    mut columns: Vec<Column>,
) -> Resource {
    columns.insert(0, Column::object_name());
    columns.push(Column::age());
    Resource::row(kind, plural, strategy)
        .in_group(GROUP)
        .in_category("api-extensions")
        .cluster_scoped()
        .with_generation()
        .updating_known_versions()
        .columns(columns)
}
