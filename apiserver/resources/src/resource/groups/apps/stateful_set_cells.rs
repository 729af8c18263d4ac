//! Table columns of StatefulSets.

use serde_json::Value;

use crate::resource::Column;
use crate::resource::labels::container_cells;
use objects::fields::number;

pub fn columns() -> Vec<Column> {
    vec![
        Column::object_name(),
        Column::new("Ready", "string", "Ready pods of those there should be.")
            .by(|set, _| ready(set).into()),
        Column::age(),
        Column::wide("Containers", "string", "Names of the template's containers.")
            .by(|set, _| container_cells(set, "spec.template.spec")[0].clone()),
        Column::wide("Images", "string", "Images of the template's containers.")
            .by(|set, _| container_cells(set, "spec.template.spec")[1].clone()),
    ]
}

fn ready(set: &Value) -> String {
    format!("{}/{}", number(set, "status.readyReplicas"), number(set, "spec.replicas"))
}
