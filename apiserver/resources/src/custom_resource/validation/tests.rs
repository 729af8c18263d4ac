use serde_json::{Value, json};

use crate::custom_resource::Schema;
use crate::custom_resource::schema::duplicates;

/// A schema whose `spec` has these properties.
fn schema(properties: Value) -> Schema {
    let spec = json!({"type": "object", "properties": properties});
    Schema::read_part(&json!({"type": "object", "properties": {"spec": spec}}))
}

fn faults(schema: &Schema, spec: Value, old: Option<Value>) -> Vec<String> {
    let old = old.map(|spec| json!({ "spec": spec }));
    let errors = schema.validate("", &json!({ "spec": spec }), old.as_ref());
    errors.iter().map(ToString::to_string).collect()
}

#[track_caller]
fn check(properties: Value, cases: &[(Value, &[&str])]) {
    let schema = schema(properties);
    for (spec, wanted) in cases {
        assert_eq!(faults(&schema, spec.clone(), None), *wanted, "{spec}");
    }
}

#[test]
fn types_and_numbers() {
    check(
        json!({
            "i": {"type": "integer"}, "n": {"type": "number"},
            "i32": {"type": "integer", "format": "int32"},
            "m": {"type": "integer", "minimum": 1, "maximum": 10, "multipleOf": 2},
            "x": {"type": "integer", "minimum": 1, "exclusiveMinimum": true},
            "s": {"x-kubernetes-int-or-string": true, "pattern": "^[0-9]+%?$"},
        }),
        &[
            (json!({"i": 1, "n": 1.5, "i32": 5, "s": 5}), &[]),
            (json!({"i": 1.0, "n": 1, "s": "10%"}), &[]),
            (
                json!({"i": 1.5}),
                &[
                    r#"spec.i: Invalid value: "number": spec.i in body must be of type integer: "number""#,
                    r#"<nil>: Invalid value: "": Checked value must be of type integer (default format) in spec.i"#,
                ],
            ),
            (
                json!({"i32": 3_000_000_000_i64}),
                &[
                    r#"<nil>: Invalid value: "": Checked value must be of type integer with format int32 in spec.i32"#,
                ],
            ),
            (
                json!({"m": 0}),
                &["spec.m: Invalid value: 0: spec.m in body should be greater than or equal to 1"],
            ),
            (
                json!({"m": 11}),
                &[
                    "spec.m: Invalid value: 11: spec.m in body should be a multiple of 2",
                    "spec.m: Invalid value: 11: spec.m in body should be less than or equal to 10",
                ],
            ),
            (
                json!({"x": 1}),
                &["spec.x: Invalid value: 1: spec.x in body should be greater than 1"],
            ),
            (
                json!({"n": "x", "s": true}),
                &[
                    r#"spec.n: Invalid value: "string": spec.n in body must be of type number: "string""#,
                    r#"spec.s: Invalid value: "boolean": spec.s in body must be of type integer,string: "boolean""#,
                ],
            ),
            (
                json!({"s": "x"}),
                &[r#"spec.s: Invalid value: "x": spec.s in body should match '^[0-9]+%?$'"#],
            ),
        ],
    );
}

#[test]
fn texts_lists_and_maps() {
    check(
        json!({
            "a": {"type": "string", "minLength": 2, "maxLength": 3},
            "u": {"type": "string", "format": "uuid"},
            "e": {"type": "string", "enum": ["a", "b", ""]}, "j": {"type": "integer", "enum": [1, 2]},
            "l": {"type": "array", "items": {"type": "string"}, "minItems": 1, "maxItems": 2},
            "o": {"type": "object", "additionalProperties": {"type": "integer"}, "minProperties": 1},
            "r": {"type": "object", "required": ["a", "b"]},
            "z": {"type": "string", "nullable": true, "enum": ["a"]},
        }),
        &[
            (json!({"a": "äöü", "e": "", "l": ["1"], "o": {"a": 1}}), &[]),
            (
                json!({"a": "x"}),
                &[r#"spec.a: Invalid value: "x": spec.a in body should be at least 2 chars long"#],
            ),
            (json!({"a": "xxxx"}), &["spec.a: Too long: may not be more than 3 bytes"]),
            (
                json!({"u": "1"}),
                &[r#"spec.u: Invalid value: "1": spec.u in body must be of type uuid: "1""#],
            ),
            (
                json!({"e": "c"}),
                &[r#"spec.e: Unsupported value: "c": supported values: "a", "b", """#],
            ),
            (json!({"j": 3}), &[r#"spec.j: Unsupported value: 3: supported values: "1", "2""#]),
            (json!({"z": null}), &[r#"spec.z: Unsupported value: null: supported values: "a""#]),
            (
                json!({"l": []}),
                &["spec.l: Invalid value: 0: spec.l in body should have at least 1 items"],
            ),
            (json!({"l": ["1", "2", "3"]}), &["spec.l: Too many: 3: must have at most 2 items"]),
            (
                json!({"l": [1]}),
                &[
                    r#"spec.l[0]: Invalid value: "integer": spec.l[0] in body must be of type string: "integer""#,
                ],
            ),
            (
                json!({"o": {}}),
                &["spec.o: Invalid value: 0: spec.o in body should have at least 1 properties"],
            ),
            (
                json!({"o": {"a": "x"}}),
                &[
                    r#"spec.o.a: Invalid value: "string": spec.o.a in body must be of type integer: "string""#,
                ],
            ),
            (json!({"r": {}}), &["spec.r.a: Required value", "spec.r.b: Required value"]),
        ],
    );
}

#[test]
fn alternatives() {
    let mut schema = json!({"type": "object", "properties": {"spec": {
        "type": "object", "properties": {"a": {"type": "string"}},
        "oneOf": [{"required": ["a"]}, {"required": ["b"]}], "not": {"required": ["c"]},
    }}});
    let one_of = Schema::read_part(&schema);
    for (spec, wanted) in [
        (json!({"a": "1"}), &[][..]),
        (
            json!({"a": "1", "b": "1"}),
            &[
                r#"<nil>: Invalid value: "": "spec" must validate one and only one schema (oneOf). Found 2 valid alternatives"#,
            ],
        ),
        (
            json!({}),
            &[
                r#"<nil>: Invalid value: "": "spec" must validate one and only one schema (oneOf). Found none valid"#,
                "spec.a: Required value",
            ],
        ),
        (
            json!({"a": "1", "c": "1"}),
            &[r#"<nil>: Invalid value: "": "spec" must not validate the schema (not)"#],
        ),
    ] {
        assert_eq!(faults(&one_of, spec.clone(), None), wanted, "{spec}");
    }
    schema["properties"]["spec"] = json!({"type": "object", "properties": {"a": {
        "type": "string", "anyOf": [{"minLength": 5}, {"pattern": "^x"}], "allOf": [{"maxLength": 7}],
    }}});
    let any_of = Schema::read_part(&schema);
    assert_eq!(faults(&any_of, json!({"a": "xa"}), None), [""; 0]);
    assert_eq!(
        faults(&any_of, json!({"a": "ya"}), None),
        [
            r#"<nil>: Invalid value: "": "spec.a" must validate at least one schema (anyOf)"#,
            r#"spec.a: Invalid value: "ya": spec.a in body should be at least 5 chars long"#,
        ]
    );
    assert_eq!(
        faults(&any_of, json!({"a": "12345678"}), None),
        [
            "spec.a: Too long: may not be more than 7 bytes",
            r#"<nil>: Invalid value: "": "spec.a" must validate all the schemas (allOf). None validated"#,
        ]
    );
}

#[test]
fn faults_of_unchanged_values_do_not_count() {
    let short = json!({"type": "string", "maxLength": 3});
    let keyed = json!({
        "type": "array", "x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["n"],
        "items": {"type": "object", "properties": {"n": {"type": "string"}, "v": short}},
    });
    let schema = schema(json!({
        "a": short, "b": {"type": "string"}, "l": {"type": "array", "items": short}, "m": keyed,
    }));
    let too_long = |path: &str| vec![format!("{path}: Too long: may not be more than 3 bytes")];
    let old = json!({"a": "toolong", "l": ["toolong", "b"], "m": [{"n": "a", "v": "toolong"}]});
    for (spec, wanted) in [
        (json!({"a": "toolong", "b": "2"}), vec![]),
        (json!({"a": "toolong2"}), too_long("spec.a")),
        (json!({"b": "1", "l": ["toolong", "b"]}), vec![]),
        (json!({"l": ["toolong", "c"]}), too_long("spec.l[0]")),
        (json!({"m": [{"n": "b", "v": "1"}, {"n": "a", "v": "toolong"}]}), vec![]),
        (
            json!({"m": [{"n": "b", "v": "toolong"}, {"n": "a", "v": "toolong"}]}),
            too_long("spec.m[0].v"),
        ),
    ] {
        assert_eq!(faults(&schema, spec.clone(), Some(old.clone())), wanted, "{spec}");
    }
}

#[test]
fn a_part_is_reported_at_its_place() {
    let part = Schema::read_part(&json!({"type": "object", "required": ["c"],
        "properties": {"s": {"type": "integer", "minimum": 1}}}));
    let shown = |base: &str, value: Value| {
        part.validate(base, &value, None).iter().map(ToString::to_string).collect::<Vec<_>>()
    };
    assert_eq!(
        shown("status", json!({"s": 0, "c": 1})),
        ["status.s: Invalid value: 0: s in body should be greater than or equal to 1"]
    );
    assert_eq!(
        shown("x.default", json!("a")),
        [r#"x.default: Invalid value: "string":  in body must be of type object: "string""#]
    );
    assert_eq!(shown("x.default", json!({})), ["x.default.c: Required value"]);
}

#[test]
fn duplicates_in_sets_and_maps() {
    let schema = schema(json!({
        "s": {"type": "array", "items": {"type": "string"}, "x-kubernetes-list-type": "set"},
        "m": {"type": "array", "x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["n", "p"],
              "items": {"type": "object", "properties": {"n": {"type": "string"}}}},
    }));
    let faults = |spec: Value| {
        let errors = duplicates(&schema, &json!({ "spec": spec }));
        errors.iter().map(ToString::to_string).collect::<Vec<_>>()
    };
    assert_eq!(faults(json!({"s": ["a", "b"], "m": [{"n": "a"}, {"n": "b"}]})), [""; 0]);
    assert_eq!(faults(json!({"s": ["a", "a", "a"]})), [r#"spec.s[1]: Duplicate value: "a""#]);
    assert_eq!(
        faults(json!({"m": [{"n": "a", "p": "TCP", "v": 1}, {"n": "a", "p": "TCP", "v": 2}]})),
        [r#"spec.m[1]: Duplicate value: {"n":"a","p":"TCP"}"#]
    );
}
