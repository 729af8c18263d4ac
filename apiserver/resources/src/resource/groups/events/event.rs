//! Event of events.k8s.io: the Events of the core group, with other names of fields and stricter
//! rules.

use serde_json::Value;

use super::{conversion, rules};
use crate::resource::event::{EventStrategy, columns};
use crate::resource::{Conversion, Resource, Strategy};
use objects::validation::names;

/// As in the core group and in the same order, without `source`.
const SELECTABLE: [&str; 10] = [
    "regarding.kind",
    "regarding.namespace",
    "regarding.name",
    "regarding.uid",
    "regarding.apiVersion",
    "regarding.resourceVersion",
    "regarding.fieldPath",
    "reason",
    "reportingController",
    "type",
];

pub fn row() -> Resource {
    Resource::row("Event", "events", ViewStrategy)
        .in_group("events.k8s.io")
        .named_by(names::path_segment)
        .creating_on_update()
        .expiring()
        .short_names(&["ev"])
        .selectable(&SELECTABLE)
        .columns(columns())
        .converted(Conversion {
            to_stored: conversion::to_core,
            from_stored: conversion::from_core,
            validate: rules::validate,
            error: rules::rename,
        })
}

/// Cells and selectable fields; objects are written with the strategy of the core group.
struct ViewStrategy;

impl Strategy for ViewStrategy {
    fn selectable_values(&self, event: &Value) -> Option<Vec<String>> {
        let mut values = EventStrategy.selectable_values(&conversion::to_core(event.clone()))?;
        values.truncate(SELECTABLE.len());
        Some(values)
    }

    fn cells(&self, event: &Value, now: i64) -> Option<Vec<Value>> {
        EventStrategy.cells(&conversion::to_core(event.clone()), now)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn fields_are_those_of_the_stored_event() {
        let event = json!({"regarding": {"kind": "Pod", "name": "a"}, "type": "Normal",
            "reportingController": "c", "note": "hello", "metadata": {"name": "e"}});
        let values = row().selectable_values(&event);
        assert_eq!(
            (values[0].as_str(), values[8].as_str(), values[9].as_str()),
            ("Pod", "c", "Normal")
        );
        assert_eq!(row().cells(&event, 0)[6], "hello");
    }
}
