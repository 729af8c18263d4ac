use serde_json::{Value, json};

use super::row;
use objects::schema;

/// Errors of a definition whose only version has this schema for `spec.a`.
fn schema_faults(property: Value) -> Vec<String> {
    let spec = json!({"type": "object", "properties": {"a": property}});
    faults(json!({"schema": {"openAPIV3Schema": {"type": "object", "properties": {"spec": spec}}}}))
}

fn faults(version: Value) -> Vec<String> {
    let mut first = json!({"name": "v1", "served": true, "storage": true});
    first.as_object_mut().unwrap().extend(version.as_object().unwrap().clone());
    messages(&definition(json!([first])))
}

fn definition(versions: Value) -> Value {
    json!({
        "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": {"name": "widgets.example.com"},
        "spec": {"group": "example.com", "scope": "Namespaced",
            "names": {"plural": "widgets", "kind": "Widget"}, "versions": versions},
    })
}

fn completed(definition: &Value) -> Value {
    let mut definition = definition.clone();
    let kind = "CustomResourceDefinition";
    schema::lookup("apiextensions.k8s.io", "v1", kind).unwrap().default(&mut definition);
    let row = row();
    row.strategy.prepare_for_create(&mut definition);
    row.strategy.default(&mut definition);
    definition
}

fn messages(definition: &Value) -> Vec<String> {
    let errors = row().validate(&completed(definition));
    errors
        .iter()
        .map(|error| error.to_string().replace("spec.validation.openAPIV3Schema", "S"))
        .collect()
}

fn plain() -> Value {
    json!({"openAPIV3Schema": {"type": "object", "properties": {"spec": {"type": "object"}}}})
}

#[test]
fn a_definition_is_completed() {
    let versions = json!([{"name": "v1", "served": true, "storage": true, "schema": plain()}]);
    let definition = completed(&definition(versions));
    assert_eq!(definition["spec"]["names"]["singular"], "widget");
    assert_eq!(definition["spec"]["names"]["listKind"], "WidgetList");
    assert_eq!(definition["spec"]["conversion"], json!({"strategy": "None"}));
    assert_eq!(definition["status"]["storedVersions"], json!(["v1"]));
    assert_eq!(row().validate(&definition), []);
}

#[test]
fn schemas_are_structural() {
    const A: &str = "S.properties[spec].properties[a]";
    for (property, wanted) in [
        (json!({"type": "string"}), vec![]),
        (json!({"x-kubernetes-int-or-string": true}), vec![]),
        (json!({"type": "object", "additionalProperties": false}), vec![]),
        (json!({}), vec![".type: Required value: must not be empty for specified object fields"]),
        (
            json!({"type": "text"}),
            vec![
                r#".type: Unsupported value: "text": supported values: "array", "boolean", "integer", "number", "object", "string""#,
            ],
        ),
        (json!({"type": "array"}), vec![".items: Required value: must be specified"]),
        (
            json!({"type": "array", "items": [{"type": "string"}]}),
            vec![".items: Forbidden: items must be a schema object and not an array"],
        ),
        (
            json!({"type": "object", "properties": {"b": {"type": "string"}}, "additionalProperties": {"type": "string"}}),
            vec![
                ".additionalProperties: Forbidden: additionalProperties and properties are mutual exclusive",
            ],
        ),
        (json!({"$ref": "#/definitions/x"}), vec![".$ref: Forbidden: $ref is not supported"]),
        (
            json!({"type": "object", "x-kubernetes-preserve-unknown-fields": false}),
            vec![
                ".x-kubernetes-preserve-unknown-fields: Invalid value: false: must be true or undefined",
            ],
        ),
        (
            json!({"type": "string", "anyOf": [{"type": "string"}]}),
            vec![".anyOf[0].type: Forbidden: must be empty to be structural"],
        ),
        (
            json!({"type": "string", "pattern": "([a-z"}),
            vec![
                r#".pattern: Invalid value: "([a-z": must be a valid regular expression, but isn't: error parsing regexp: missing closing ]: `[a-z`"#,
            ],
        ),
        (
            json!({"x-kubernetes-embedded-resource": true, "x-kubernetes-preserve-unknown-fields": true}),
            vec![".type: Required value: must be object if x-kubernetes-embedded-resource is true"],
        ),
        (
            json!({"type": "integer", "default": "x"}),
            vec![
                r#".default: Invalid value: "string":  in body must be of type integer: "string""#,
            ],
        ),
        (
            json!({"type": "object", "properties": {"b": {"type": "string"}}, "default": {"c": "1"}}),
            vec![r#".default: Invalid value: {"c":"1"}: must not have unknown fields"#],
        ),
        (
            json!({"type": "array", "items": {"type": "object"}, "x-kubernetes-list-type": "set"}),
            vec![
                ".items.x-kubernetes-map-type: Invalid value: null: must be atomic as item of a list with x-kubernetes-list-type=set",
            ],
        ),
        (
            json!({"type": "array", "items": {"type": "object", "properties": {"n": {"type": "string"}}},
                "x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["n"]}),
            vec![
                ".items.properties[n].default: Required value: this property is in x-kubernetes-list-map-keys, so it must have a default or be a required property",
            ],
        ),
    ] {
        let wanted: Vec<String> = wanted.iter().map(|fault| format!("{A}{fault}")).collect();
        assert_eq!(schema_faults(property.clone()), wanted, "{property}");
    }
}

#[test]
fn metadata_is_implied() {
    let with = |metadata: Value| {
        faults(
            json!({"schema": {"openAPIV3Schema": {"type": "object", "properties": {"metadata": metadata}}}}),
        )
    };
    assert_eq!(
        with(json!({"type": "object", "properties": {"name": {"type": "string", "maxLength": 5}}})),
        [""; 0]
    );
    let labels = json!({"type": "object", "properties": {"labels": {"type": "object"}}});
    assert_eq!(
        with(labels),
        [
            "S.properties[metadata]: Forbidden: must not specify anything other than name and generateName, but metadata is implicitly specified"
        ]
    );
}

#[test]
fn columns_scale_and_selectable_fields() {
    let spec =
        json!({"type": "object", "properties": {"a": {"type": "string"}, "o": {"type": "object"}}});
    let schema = json!({"openAPIV3Schema": {"type": "object", "properties": {"spec": spec}}});
    let with = |field: &str, value: Value| faults(json!({"schema": schema, field: value}));
    let selectable = |path: &str| with("selectableFields", json!([{ "jsonPath": path }]));
    assert_eq!(
        with(
            "additionalPrinterColumns",
            json!([{"name": "A", "type": "text", "jsonPath": "spec.a"}])
        ),
        [
            r#"spec.additionalPrinterColumns[0].type: Invalid value: "text": must be one of boolean,date,integer,number,string"#,
            r#"spec.additionalPrinterColumns[0].JSONPath: Invalid value: "spec.a": must be a simple json path starting with ."#,
        ]
    );
    let scale =
        json!({"scale": {"specReplicasPath": ".status.r", "statusReplicasPath": ".spec.r"}});
    assert_eq!(
        with("subresources", scale),
        [
            r#"spec.subresources.scale.specReplicasPath: Invalid value: ".status.r": should be a json path under .spec"#,
            r#"spec.subresources.scale.statusReplicasPath: Invalid value: ".spec.r": should be a json path under .status"#,
        ]
    );
    assert_eq!(selectable(".spec.a"), [""; 0]);
    for (path, fault) in [
        (".spec.b", "is an invalid path: does not refer to a valid field"),
        (".spec.a[0]", "is an invalid path: array notation is not allowed"),
    ] {
        let wanted =
            format!(r#"spec.selectableFields[0].jsonPath: Invalid value: "{path}": {fault}"#);
        assert_eq!(selectable(path), [wanted]);
    }
    assert_eq!(selectable(".spec.o").len(), 1);
}

#[test]
fn versions() {
    let version = |name: &str, storage: bool| json!({"name": name, "served": true, "storage": storage, "schema": plain()});
    let shown = |name: &str, storage: bool| {
        format!(
            r#"{{"Name":"{name}","Served":true,"Storage":{storage},"Deprecated":false,"DeprecationWarning":null,"Schema":null,"Subresources":null,"AdditionalPrinterColumns":null,"SelectableFields":null}}"#
        )
    };
    assert_eq!(
        messages(&definition(json!([version("v1", true), version("v1", false)]))),
        [format!(
            "spec.versions: Invalid value: [{},{}]: must contain unique version names",
            shown("v1", true),
            shown("v1", false)
        )]
    );
    assert_eq!(
        messages(&definition(json!([version("v1", false)]))),
        [
            format!(
                "spec.versions: Invalid value: [{}]: must have exactly one version marked as storage version",
                shown("v1", false)
            ),
            "status.storedVersions: Invalid value: null: must have at least one stored version"
                .into(),
        ]
    );
    let missing = json!([{"name": "v1", "served": true, "storage": true}]);
    assert_eq!(
        messages(&definition(missing)),
        ["spec.versions[0].schema.openAPIV3Schema: Required value"]
    );
    let mut second = version("v2", false);
    second["schema"]["openAPIV3Schema"]["properties"]["spec"] = json!({});
    assert_eq!(
        messages(&definition(json!([version("v1", true), second]))),
        [
            "spec.versions[1].schema.openAPIV3Schema.properties[spec].type: Required value: must not be empty for specified object fields"
        ]
    );
}

#[test]
fn what_is_served_stays() {
    let versions = json!([{"name": "v1", "served": true, "storage": true, "schema": plain()}]);
    let mut old = completed(&definition(versions));
    old["status"]["conditions"] = json!([{"type": "Established", "status": "True"}]);
    let mut new = old.clone();
    new["spec"]["scope"] = json!("Cluster");
    new["spec"]["names"]["kind"] = json!("Gadget");
    new["spec"]["versions"][0]["name"] = json!("v2");
    row().strategy.prepare_for_update(&mut new, &old);
    let errors: Vec<String> =
        row().validate_update(&new, &old).iter().map(ToString::to_string).collect();
    assert_eq!(
        errors[..2],
        [
            r#"spec.scope: Invalid value: "Cluster": field is immutable"#,
            r#"spec.names.kind: Invalid value: "Gadget": field is immutable"#,
        ]
    );
    assert!(errors[2].starts_with(
        r#"status.storedVersions[0]: Invalid value: "v1": missing from spec.versions; v1 was"#
    ));
}

#[test]
fn a_deleted_definition_waits_for_its_objects() {
    let marked = row().strategy.mark_deleted(&json!({"metadata": {"name": "a"}}), "now").unwrap();
    assert_eq!(
        marked["metadata"]["finalizers"],
        json!(["customresourcecleanup.apiextensions.k8s.io"])
    );
    assert_eq!(marked["metadata"]["deletionTimestamp"], "now");
    assert_eq!(marked["status"]["conditions"][0]["reason"], "InstanceDeletionPending");
}
