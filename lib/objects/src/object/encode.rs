//! Canonical JSON encoding of stored objects.

use serde_json::{Map, Value};

/// Encodes an object without `managedFields`, as [`encode_with`].
pub fn encode(object: &Value) -> Vec<u8> {
    encode_with(object, "")
}

/// Encodes an object for the store: apiVersion, kind and metadata first, the other keys (and all
/// keys below) sorted, `metadata.resourceVersion` left out. The JSON text `managed` ends the
/// metadata as its `managedFields`, as upstream; an empty one is none.
///
/// Equal objects encode to equal bytes, whatever the order of the client's keys, so "this update
/// changes nothing" is a comparison of bytes. That rests on serde_json's sorted map: a test fails if a
/// dependency enables its feature `preserve_order`.
///
/// # Panics
/// If `object` is not a JSON object; the registry has checked the envelope before.
pub fn encode_with(object: &Value, managed: &str) -> Vec<u8> {
    let map = object.as_object().expect("the registry encodes only JSON objects");
    let mut out = Vec::with_capacity(1024 + managed.len());
    out.extend_from_slice(b"{\"apiVersion\":");
    scalar(&mut out, map.get("apiVersion").unwrap_or(&Value::Null));
    out.extend_from_slice(b",\"kind\":");
    scalar(&mut out, map.get("kind").unwrap_or(&Value::Null));
    out.extend_from_slice(b",\"metadata\":");
    let empty = Map::new();
    let metadata = map.get("metadata").and_then(Value::as_object).unwrap_or(&empty);
    members(&mut out, metadata, |key| key != "resourceVersion" && key != "managedFields");
    if !managed.is_empty() {
        out.pop(); // The metadata's brace.
        let comma = if out.ends_with(b"{") { "" } else { "," };
        for piece in [comma, "\"managedFields\":", managed, "}"] {
            out.extend_from_slice(piece.as_bytes());
        }
    }
    let rest =
        map.iter().filter(|(key, _)| !matches!(key.as_str(), "apiVersion" | "kind" | "metadata"));
    for (key, value) in rest {
        out.push(b',');
        member(&mut out, key, value);
    }
    out.push(b'}');
    out
}

/// Removes null members at every depth: to a typed server null means absent.
pub fn drop_nulls(value: &mut Value) {
    match value {
        Value::Object(map) => {
            map.retain(|_, member| !member.is_null());
            map.values_mut().for_each(drop_nulls);
        }
        Value::Array(items) => items.iter_mut().for_each(drop_nulls),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

fn write(out: &mut Vec<u8>, value: &Value) {
    match value {
        Value::Object(map) => members(out, map, |_| true),
        Value::Array(items) => {
            out.push(b'[');
            for (index, item) in items.iter().enumerate() {
                if index > 0 {
                    out.push(b',');
                }
                write(out, item);
            }
            out.push(b']');
        }
        Value::String(string) => text(out, string),
        Value::Null | Value::Bool(_) | Value::Number(_) => scalar(out, value),
    }
}

fn members(out: &mut Vec<u8>, map: &Map<String, Value>, keep: impl Fn(&str) -> bool) {
    out.push(b'{');
    for (index, (key, value)) in map.iter().filter(|(key, _)| keep(key)).enumerate() {
        if index > 0 {
            out.push(b',');
        }
        member(out, key, value);
    }
    out.push(b'}');
}

fn member(out: &mut Vec<u8>, key: &str, value: &Value) {
    text(out, key);
    out.push(b':');
    write(out, value);
}

fn scalar(out: &mut Vec<u8>, value: &Value) {
    serde_json::to_writer(out, value).expect("writing JSON to memory cannot fail");
}

fn text(out: &mut Vec<u8>, text: &str) {
    // Without an early exit the loop takes many bytes at a time.
    let has_escapes = text
        .bytes()
        .fold(false, |found, byte| found | (byte < b' ') | (byte == b'"') | (byte == b'\\'));
    if has_escapes {
        return serde_json::to_writer(out, text).expect("writing JSON to memory cannot fail");
    }
    out.reserve(text.len() + 2);
    out.push(b'"');
    out.extend_from_slice(text.as_bytes());
    out.push(b'"');
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn metadata_comes_early_and_without_version_or_managed_fields() {
        let object = json!({
            "zeta": 1, "spec": {"b": [1, {"y": 1, "x": 2}], "a": "q\"uote"},
            "metadata": {"uid": "u", "resourceVersion": "7", "name": "n", "managedFields": []},
            "kind": "Pod", "apiVersion": "v1",
        });
        assert_eq!(
            String::from_utf8(encode(&object)).unwrap(),
            r#"{"apiVersion":"v1","kind":"Pod","metadata":{"name":"n","uid":"u"},"spec":{"a":"q\"uote","b":[1,{"x":2,"y":1}]},"zeta":1}"#
        );
        let managed = String::from_utf8(encode_with(&object, "[1]")).unwrap();
        assert!(managed.contains(r#""metadata":{"name":"n","uid":"u","managedFields":[1]},"#));
        let empty = encode_with(&json!({"metadata": {}}), "[1]");
        assert!(empty.ends_with(b"\"metadata\":{\"managedFields\":[1]}}"));
    }

    #[test]
    fn texts_are_written_as_serde_json_writes_them() {
        for letter in ('\0'..='\u{100}').chain(['\u{2028}', '😀']) {
            let (sample, mut out) = (format!("a{letter}b"), Vec::new());
            text(&mut out, &sample);
            assert_eq!(out, serde_json::to_vec(&sample).unwrap());
        }
    }

    #[test]
    fn maps_are_sorted_without_the_feature_preserve_order() {
        assert_eq!(json!({"b": 1, "a": 2}).to_string(), r#"{"a":2,"b":1}"#);
    }

    #[test]
    fn nulls_are_absent_fields() {
        let mut object = json!({"a": null, "b": {"c": null, "d": [{"e": null}, null, 1]}});
        drop_nulls(&mut object);
        assert_eq!(object, json!({"b": {"d": [{}, null, 1]}}));
    }
}
