//! The condition `Dangling` of FlowSchemas.

use jiff::Timestamp;
use objects::condition;
use objects::fields::text;
use serde_json::{Value, json};

use super::{Context, Hooks};

const LEVEL: &str = "spec.priorityLevelConfiguration.name";

pub struct SchemaHooks;

impl Hooks for SchemaHooks {
    /// The server's own schemas come with their levels, which saves a first start a write for each.
    fn prepare_for_create(&self, schema: &mut Value, context: &Context<'_>) {
        if context.identity.user == "system:apiserver" {
            report_level(schema, &|_| true, context.now);
        }
    }
}

/// Sets the condition by whether the schema's priority level `exists`.
pub fn report_level(schema: &mut Value, exists: &dyn Fn(&str) -> bool, now: Timestamp) {
    let level = text(schema, LEVEL);
    let (status, reason, ending) = match exists(level) {
        true => ("False", "Found", "and it exists"),
        false => ("True", "NotFound", "but there is no such object"),
    };
    let message = format!(
        "This FlowSchema references the PriorityLevelConfiguration object named \"{level}\" {ending}"
    );
    let found = json!({"type": "Dangling", "status": status, "reason": reason, "message": message});
    condition::set(schema, found, now);
}
