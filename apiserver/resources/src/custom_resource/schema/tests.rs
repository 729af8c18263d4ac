use std::sync::Arc;

use serde_json::{Value, json};

use super::*;

fn schema(properties: Value) -> Arc<Schema> {
    let spec = json!({"type": "object", "properties": properties});
    Schema::read(&json!({"type": "object", "properties": {"spec": spec}}))
}

#[test]
fn unknown_fields_go() {
    let schema = schema(json!({
        "a": {"type": "string"},
        "p": {"type": "object", "x-kubernetes-preserve-unknown-fields": true,
              "properties": {"q": {"type": "object", "properties": {"r": {"type": "string"}}}}},
        "m": {"type": "object", "additionalProperties": {"type": "string"}},
        "o": {"type": "object"},
        "l": {"type": "array", "items": {"type": "object", "properties": {"n": {"type": "string"}}}},
    }));
    let mut object = json!({
        "apiVersion": "v1", "kind": "W", "metadata": {"name": "x"}, "extra": {"a": 1},
        "spec": {"a": "1", "z": "1", "m": {"k": "v"}, "o": {"x": 1}, "l": [{"n": "1", "x": 2}],
                 "p": {"any": {"thing": 1}, "q": {"r": "1", "s": "gone"}}},
    });
    let unknown = ["extra", "spec.l[0].x", "spec.o.x", "spec.p.q.s", "spec.z"];
    assert_eq!(schema.prune(&mut object), unknown);
    assert_eq!(
        object,
        json!({
            "apiVersion": "v1", "kind": "W", "metadata": {"name": "x"},
            "spec": {"a": "1", "m": {"k": "v"}, "o": {}, "l": [{"n": "1"}],
                     "p": {"any": {"thing": 1}, "q": {"r": "1"}}},
        })
    );
}

#[test]
fn nulls_and_defaults() {
    let with_default =
        json!({"type": "object", "properties": {"d": {"type": "string", "default": "dd"}}});
    let schema = schema(json!({
        "a": {"type": "string", "default": "x"},
        "n": {"type": "string", "default": "x", "nullable": true},
        "s": {"type": "string"}, "sn": {"type": "string", "nullable": true},
        "o": {"type": "object", "properties": {"b": {"type": "integer", "default": 5}}, "default": {}},
        "p": {"type": "object", "properties": {"b": {"type": "integer", "default": 5}}},
        "l": {"type": "array", "items": with_default},
        "m": {"type": "object", "additionalProperties": with_default},
    }));
    for (spec, wanted) in [
        (json!({}), json!({"a": "x", "n": "x", "o": {"b": 5}})),
        (
            json!({"a": null, "n": null, "s": null, "sn": null}),
            json!({"a": "x", "n": null, "sn": null, "o": {"b": 5}}),
        ),
        (
            json!({"a": "", "n": "", "o": {"b": 1}, "p": {}, "l": [{}], "m": {"k": {}}}),
            json!({"a": "", "n": "", "o": {"b": 1}, "p": {"b": 5}, "l": [{"d": "dd"}],
                   "m": {"k": {"d": "dd"}}}),
        ),
    ] {
        let mut object = json!({"spec": spec});
        schema.drop_nulls(&mut object);
        schema.set_defaults(&mut object).unwrap();
        assert_eq!(object["spec"], wanted);
    }
    let mut without = json!({"metadata": {}});
    schema.set_defaults(&mut without).unwrap();
    assert_eq!(without, json!({"metadata": {}}));
}

#[test]
fn embedded_resources_have_metadata() {
    let schema = schema(json!({"t": {
        "type": "object", "x-kubernetes-embedded-resource": true,
        "properties": {"spec": {"type": "object"}},
    }}));
    let pod = |metadata: Value| json!({"spec": {"t": {"apiVersion": "v1", "kind": "Pod", "metadata": metadata}}});
    let mut object = pod(json!({"name": "p", "labels": {"a": "1"}, "colour": "red"}));
    assert_eq!(schema.prune(&mut object), [""; 0]);
    assert_eq!(schema.fit_embedded(&mut object), Ok(vec!["spec.t.metadata.colour".to_owned()]));
    assert_eq!(object, pod(json!({"name": "p", "labels": {"a": "1"}})));
    assert_eq!(schema.check_embedded(&object), []);
    let wrong = schema.fit_embedded(&mut pod(json!({"labels": 1}))).unwrap_err().to_string();
    assert!(
        wrong
            .starts_with(r#"spec.t.metadata: Invalid value: {"labels":1}: json: cannot unmarshal"#)
    );
    let faults = |resource: Value| {
        let errors = schema.check_embedded(&json!({"spec": {"t": resource}}));
        errors.iter().map(ToString::to_string).collect::<Vec<_>>()
    };
    assert_eq!(
        faults(json!({})),
        ["spec.t.apiVersion: Required value", "spec.t.kind: Required value"]
    );
    assert_eq!(
        faults(json!({"apiVersion": "a/b/c", "kind": ""})),
        [
            r#"spec.t.apiVersion: Invalid value: "a/b/c": unexpected GroupVersion string: a/b/c"#,
            r#"spec.t.kind: Invalid value: "": must not be empty"#,
        ]
    );
    assert_eq!(
        faults(json!({"apiVersion": "v1", "kind": "A", "metadata": {"name": "Bad_Name"}})),
        [""; 0]
    );
}

#[test]
fn equal_subtrees_are_one() {
    let template = json!({"type": "object", "properties": {
        "name": {"type": "string", "maxLength": 3}, "ports": {"type": "array", "items": {"type": "integer"}},
    }});
    let schema = schema(json!({"a": template, "b": template, "c": {"type": "object"}}));
    let spec = schema.property("spec").expect("as written");
    let [a, b, c] = ["a", "b", "c"].map(|name| spec.property(name).expect("as written"));
    assert!(Arc::ptr_eq(a, b) && !Arc::ptr_eq(a, c));
}

#[test]
fn defaults_are_counted_before_any_is_set() {
    use objects::bounds::Excess;
    let text = json!({"type": "string", "default": "x".repeat(100_000)});
    let list = |item: Value| json!({"type": "array", "items": item});
    let with = |field: Value| json!({"type": "object", "properties": {"a": field}});
    // Each level of defaults has a hundred of the next.
    let nested = (0..6).fold(
        json!({"type": "integer"}),
        |inner, _| json!({"type": "array", "items": with(inner), "default": vec![json!({}); 100]}),
    );
    for (field, spec, excess) in [
        (list(with(text.clone())), json!({"a": vec![json!({}); 40]}), Excess::Bytes),
        (list(text.clone()), json!({"a": vec![Value::Null; 40]}), Excess::Bytes),
        (nested, json!({}), Excess::Values),
    ] {
        let (schema, sent) = (schema(json!({"a": field})), json!({"spec": spec}));
        let mut object = sent.clone();
        assert_eq!(schema.set_defaults(&mut object), Err(excess));
        schema.set_defaults_on_read(&mut object);
        assert_eq!(object, sent);
    }
    // A read adds less than a write.
    let (schema, mut object) = (schema(json!({"a": text})), json!({"spec": {}}));
    schema.set_defaults_on_read(&mut object);
    assert_eq!(object, json!({"spec": {}}));
    schema.set_defaults(&mut object).unwrap();
    assert!(object["spec"]["a"].is_string());
}

#[test]
fn messages_do_not_multiply_a_long_key() {
    let with = |item: Value| {
        let list = json!({"type": "array", "items": item});
        schema(json!({"m": {"type": "object", "additionalProperties": list}}))
    };
    let mut object = json!({"spec": {"m": {}}});
    object["spec"]["m"]["k".repeat(100_000)] = vec![json!({"a": 1}); 100].into();
    let errors = with(json!({"type": "string"})).validate("", &object, None);
    assert!((1..=11).contains(&errors.len()), "{}", errors.len());
    assert_eq!(with(json!({"type": "object"})).prune(&mut object).len(), 11);
}
