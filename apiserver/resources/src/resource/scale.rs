//! Scale, the kind of the `scale` subresource. It is computed, never stored, and not in the
//! resource table; its row defines the table columns.

use super::{Column, Plain, Resource};

pub fn scale() -> Resource {
    row(Column::unmarked_name(), Column::age())
}

/// The Scale of a custom object, whose name and age have the types of that object's columns.
pub fn custom_scale() -> Resource {
    row(Column::object_name(), Column { kind: "date".into(), ..Column::age() })
}

fn row(name: Column, age: Column) -> Resource {
    Resource::row("Scale", "scales", Plain).in_group("autoscaling").columns(vec![
        name,
        Column::new("Desired", "integer", "Replicas asked for.").at("spec.replicas"),
        Column::new("Available", "integer", "Replicas there are.").at("status.replicas"),
        age,
    ])
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    #[test]
    fn cells_follow_the_columns() {
        let scale = json!({
            "metadata": {"name": "web", "creationTimestamp": "2026-01-01T00:00:00Z"},
            "spec": {"replicas": 3}, "status": {"replicas": 2},
        });
        let row = super::scale();
        let cells = row.cells(&scale, 1_767_225_605);
        assert_eq!(cells, [json!("web"), json!(3), json!(2), json!("5s")]);
        assert_eq!(cells.len(), row.columns.len());
        // Upstream omits a zero in the object and shows it in the table.
        let empty = json!({"metadata": {"name": "web"}, "spec": {}, "status": {"replicas": 0}});
        assert_eq!(row.cells(&empty, 0)[1], 0);
    }
}
