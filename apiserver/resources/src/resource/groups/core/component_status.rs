//! ComponentStatus, which is answered and never stored.

use serde_json::Value;

use crate::resource::{Column, Plain, Resource, Verb};
use objects::fields::{items, text};

pub fn row() -> Resource {
    let column = |name, description| Column::new(name, "string", description);
    Resource::row("ComponentStatus", "componentstatuses", Plain)
        .cluster_scoped()
        .short_names(&["cs"])
        .verbs(&[Verb::Get, Verb::List])
        .deprecated("v1 ComponentStatus is deprecated in v1.19+")
        .columns(vec![
            Column::object_name(),
            column("Status", "Healthy, Unhealthy or Unknown.").by(|status, _| {
                match text(healthy(status), "status") {
                    "True" => "Healthy",
                    "False" => "Unhealthy",
                    _ => "Unknown",
                }
                .into()
            }),
            column("Message", "What the component says.")
                .by(|status, _| text(healthy(status), "message").into()),
            column("Error", "Why it could not be asked.")
                .by(|status, _| text(healthy(status), "error").into()),
        ])
}

fn healthy(status: &Value) -> &Value {
    let is_health = |condition: &&Value| text(condition, "type") == "Healthy";
    items(status, "conditions").iter().find(is_health).unwrap_or(&Value::Null)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    #[test]
    fn health_is_a_condition() {
        let status = json!({"metadata": {"name": "etcd-0"},
            "conditions": [{"type": "Healthy", "status": "True", "message": "ok"}]});
        assert_eq!(super::row().cells(&status, 0), ["etcd-0", "Healthy", "ok", ""]);
        assert_eq!(super::row().cells(&json!({}), 0)[1], "Unknown");
    }
}
