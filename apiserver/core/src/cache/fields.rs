//! Values of an object's selectable fields, read without a tree of the whole object.

use std::collections::BTreeMap;

use objects::object::decode;
use resources::resource::Resource;
use serde_json::value::RawValue;
use serde_json::{Map, Value};

/// The values in the order of the row's fields.
pub(super) fn selectable_values(row: &Resource, value: &[u8]) -> serde_json::Result<Vec<String>> {
    if row.selectable_fields.is_empty() {
        return Ok(Vec::new());
    }
    // The names of their fields need not be paths in the object.
    if row.custom.is_some() || row.conversion.is_some() {
        return Ok(row.selectable_values(&decode(value)?.0));
    }
    let named = row.selectable_fields.iter().map(|field| &**field);
    let paths: Vec<&str> = named.chain(row.strategy.selected_paths().iter().copied()).collect();
    Ok(row.selectable_values(&pick(serde_json::from_slice(value)?, &paths)?))
}

/// An object with only the members at `paths`, which have dots between their names.
fn pick(members: BTreeMap<String, &RawValue>, paths: &[&str]) -> serde_json::Result<Value> {
    let mut picked = Map::new();
    for (name, member) in members {
        let rests = paths.iter().filter_map(|path| path.strip_prefix(name.as_str()));
        let below: Vec<&str> = rests.filter_map(|rest| rest.strip_prefix('.')).collect();
        if paths.contains(&name.as_str()) {
            picked.insert(name, serde_json::from_str(member.get())?);
        } else if !below.is_empty() && member.get().starts_with('{') {
            picked.insert(name, pick(serde_json::from_str(member.get())?, &below)?);
        }
    }
    Ok(picked.into())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn every_kind_has_the_values_of_its_whole_object() {
        let object = json!({
            "type": "t", "reason": "r", "reportingComponent": "c", "source": {"component": "s"},
            "involvedObject": {"kind": "Pod", "name": "p", "uid": "u", "fieldPath": "f"},
            "spec": {"nodeName": "n", "node": 1, "hostNetwork": true, "unschedulable": true,
                "type": "NodePort", "signerName": "a/b", "containers": [{"name": "c"}]},
            "status": {"phase": "Running", "podIPs": [{"ip": "10.0.0.1"}], "replicas": 2,
                "succeeded": 3},
        });
        for object in [object, json!({"spec": null, "status": 7})] {
            for row in resources::resource::builtin() {
                let read = selectable_values(&row, object.to_string().as_bytes()).unwrap();
                assert_eq!(read, row.selectable_values(&object), "{}", row.plural);
            }
        }
    }
}
