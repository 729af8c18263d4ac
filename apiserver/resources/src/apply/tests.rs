//! Tests of server-side apply: ownership over several writes, merged lists, texts.

use std::borrow::Cow;

use proptest::prelude::*;
use serde_json::{Value, json};

use super::compare::compare;
use super::element::Element;
use super::entry::{read, write};
use super::field_set::field_set;
use super::merge::merge;
use super::set::{Node, Set};
use super::*;
use objects::schema::{Schema, lookup};

/// A kind with one version.
struct Kind {
    api_version: &'static str,
    schema: &'static Schema,
}

const CONFIG_MAP: (&str, &str, &str) = ("", "v1", "ConfigMap");
const DEPLOYMENT: (&str, &str, &str) = ("apps", "v1", "Deployment");

impl Versions for Kind {
    fn shape(&self, api_version: &str) -> Result<Option<Shape<'_>>, String> {
        Ok((api_version == self.api_version).then(|| builtin_shape(self.schema)))
    }

    fn view<'v>(&self, stored: &'v Value, _api_version: &str) -> Cow<'v, Value> {
        Cow::Borrowed(stored)
    }

    fn stored<'v>(&self, object: &'v Value, _api_version: &str) -> Cow<'v, Value> {
        Cow::Borrowed(object)
    }
}

/// An object with its history of writes.
struct Object {
    kind: Kind,
    value: Option<Value>,
    managed: String,
    seconds: usize,
}

impl Object {
    fn new((group, version, kind): (&'static str, &'static str, &'static str)) -> Self {
        let api_version = if group.is_empty() { "v1" } else { "apps/v1" };
        let schema = lookup(group, version, kind).unwrap();
        let kind = Kind { api_version, schema };
        Self { kind, value: None, managed: String::new(), seconds: 0 }
    }

    fn now(&mut self) -> String {
        self.seconds += 1;
        format!("2026-01-01T00:00:{:02}Z", self.seconds)
    }

    fn apply_as(&mut self, manager: &str, force: bool, mut config: Value) -> Result<(), String> {
        config["apiVersion"] = self.kind.api_version.into();
        let now = self.now();
        let part = Part::AllButStatus;
        let api_version = self.kind.api_version;
        let writer = Writer { manager, api_version, subresource: "", now: &now, part };
        let unset = self.kind.schema.unset();
        let live = Live { object: self.value.as_ref(), managed: &self.managed, unset: &unset };
        let mut applied =
            apply(&writer, &self.kind, live, &config, force).map_err(|error| error.to_string())?;
        self.kind.schema.default(&mut applied.object);
        self.managed = keep_times(&self.managed, applied.managed);
        self.value = Some(applied.object);
        Ok(())
    }

    fn apply(&mut self, manager: &str, config: Value) -> Result<(), String> {
        self.apply_as(manager, false, config)
    }

    fn update(&mut self, manager: &str, mut object: Value) {
        object["apiVersion"] = self.kind.api_version.into();
        self.kind.schema.default(&mut object);
        let now = self.now();
        let api_version = self.kind.api_version;
        let part = Part::AllButStatus;
        let writer = Writer { manager, api_version, subresource: "", now: &now, part };
        let managed = match &self.value {
            None => create(&writer, &self.kind, &self.kind.schema.unset(), &object).unwrap(),
            Some(old) => update(&writer, &self.kind, old, &object, &self.managed)
                .unwrap()
                .unwrap_or_else(|| self.managed.clone()),
        };
        self.managed = managed;
        self.value = Some(object);
    }

    fn at(&self, path: &str) -> &Value {
        self.value.as_ref().and_then(|value| value.pointer(path)).unwrap_or(&Value::Null)
    }

    /// `alice Apply .data.a`, one line for each owner.
    fn owners(&self) -> Vec<String> {
        let entries = read(&self.managed).unwrap();
        let line = |entry: &entry::Entry<'_>| {
            let operation = entry.operation.as_str();
            format!("{} {operation} {}", entry.manager, entry.fields.paths().join(" "))
        };
        entries.iter().map(line).collect()
    }
}

fn data(data: Value) -> Value {
    json!({ "data": data })
}

/// A Deployment with these containers.
fn containers(containers: Value) -> Value {
    json!({"spec": {"template": {"spec": {"containers": containers}}}})
}

#[test]
fn an_apply_owns_what_it_names_and_removes_what_it_names_no_longer() {
    let mut map = Object::new(CONFIG_MAP);
    map.apply("alice", json!({"metadata": {"name": "m"}, "data": {"a": "1", "b": "2"}})).unwrap();
    assert_eq!(map.owners(), ["alice Apply .data.a .data.b"]);
    map.apply("carol", data(json!({"b": "2"}))).unwrap();
    assert_eq!(map.owners(), ["carol Apply .data.b", "alice Apply .data.a .data.b"]);
    map.apply("alice", json!({"metadata": {"name": "m"}})).unwrap();
    assert_eq!(map.at("/data"), &json!({"b": "2"}));
    assert_eq!(map.at("/metadata/name"), "m");
    map.apply("carol", json!({})).unwrap();
    assert_eq!((map.at("/data"), map.owners().len()), (&Value::Null, 0));
}

#[test]
fn other_values_conflict_unless_forced() {
    let mut map = Object::new(CONFIG_MAP);
    map.apply("alice", data(json!({"a": "1", "c": "1"}))).unwrap();
    map.update("bob", data(json!({"a": "1", "b": "1", "c": "1"})));
    let refused = map.apply("carol", data(json!({"a": "2", "b": "2", "c": "1"}))).unwrap_err();
    assert_eq!(
        refused,
        "Apply failed with 2 conflicts: conflicts with \"alice\":\n- .data.a\nconflicts with \"bob\" using v1:\n- .data.b"
    );
    map.apply_as("carol", true, data(json!({"a": "2"}))).unwrap();
    let owners = ["alice Apply .data.c", "carol Apply .data.a", "bob Update .data.b"];
    assert_eq!(map.owners(), owners);
}

#[test]
fn an_update_owns_what_it_changes() {
    let mut map = Object::new(CONFIG_MAP);
    map.update("creator", data(json!({"a": "1", "b": "1"})));
    assert_eq!(map.owners(), ["creator Update .data .data.a .data.b"]);
    map.update("creator", data(json!({"a": "1", "b": "1"})));
    map.update("bob", data(json!({"a": "2"})));
    assert_eq!(map.owners(), ["creator Update .data", "bob Update .data.a"]);
    // The same manager applies and updates, as two.
    let refused = map.apply("bob", data(json!({"a": "3"}))).unwrap_err();
    assert_eq!(refused, "Apply failed with 1 conflict: conflict with \"bob\" using v1: .data.a");
}

#[test]
fn objects_without_entries_are_tracked_from_their_first_apply() {
    let mut map = Object::new(CONFIG_MAP);
    map.value = Some(json!({"apiVersion": "v1", "data": {"a": "1"}}));
    map.update("bob", data(json!({"a": "1", "b": "1"})));
    assert_eq!(map.managed, "");
    map.apply("alice", data(json!({"c": "1"}))).unwrap();
    let owners = ["alice Apply .data.c", "before-first-apply Update .data .data.a .data.b"];
    assert_eq!(map.owners(), owners);
}

#[test]
fn items_of_lists_have_owners_of_their_own() {
    let mut deployment = Object::new(DEPLOYMENT);
    let web = json!([{"name": "web", "image": "a", "ports": [{"containerPort": 80}]}]);
    deployment.apply("alice", containers(web)).unwrap();
    let web = ".spec.template.spec.containers[name=\"web\"]";
    let port = format!("{web}.ports[containerPort=80,protocol=\"TCP\"]");
    assert_eq!(
        deployment.owners(),
        [format!("alice Apply {web} {web}.image {web}.name {port} {port}.containerPort")]
    );
    deployment.apply("carol", containers(json!([{"name": "side", "image": "b"}]))).unwrap();
    let names = |deployment: &Object| -> Vec<Value> {
        let list = deployment.at("/spec/template/spec/containers").as_array().unwrap();
        list.iter().map(|container| container["name"].clone()).collect()
    };
    assert_eq!(names(&deployment), ["web", "side"]);
    deployment.apply("alice", json!({"spec": {}})).unwrap();
    assert_eq!(names(&deployment), ["side"]);
    let args = containers(json!([{"name": "side", "args": ["x"]}]));
    deployment.apply("alice", args).unwrap();
    let other = containers(json!([{"name": "side", "args": ["y"]}]));
    assert_eq!(
        deployment.apply("carol", other).unwrap_err(),
        "Apply failed with 1 conflict: conflict with \"alice\": .spec.template.spec.containers[name=\"side\"].args"
    );
}

#[test]
fn merged_lists_keep_the_order_of_the_configuration() {
    let shape = builtin_shape(lookup("apps", "v1", "Deployment").unwrap());
    let list = |names: &str| {
        let items = names.chars().map(|name| json!({"name": name.to_string()}));
        containers(items.collect())
    };
    for (live, config, merged) in [
        ("ab", "ca", "cab"),
        ("cab", "ba", "cba"),
        ("ac", "abc", "abc"),
        ("ab", "", "ab"),
        ("", "ab", "ab"),
        ("abcd", "db", "acdb"),
        ("ab", "cb", "acb"),
        ("ab", "ab", "ab"),
        ("xay", "ba", "xbay"),
        ("aab", "a", "ab"),
    ] {
        let mut object = list(live);
        merge(shape, &mut object, &list(config));
        assert_eq!(object, list(merged), "{live} + {config}");
    }
}

#[test]
fn configurations_that_do_not_fit_are_refused() {
    let spec = |spec: Value| json!({ "spec": spec });
    for (kind, config, fault) in [
        (CONFIG_MAP, json!({"colour": "red"}), ".colour: field not declared in schema"),
        (
            CONFIG_MAP,
            data(json!({"a": 1})),
            ".data.a: expected string, got &value.valueUnstructured{Value:1}",
        ),
        (CONFIG_MAP, data(json!("text")), ".data: expected map, got &{text}"),
        (CONFIG_MAP, data(json!(["a"])), ".data: expected map, got &{[a]}"),
        (
            DEPLOYMENT,
            spec(json!({"replicas": "three"})),
            ".spec.replicas: expected numeric (int or float), got string",
        ),
        (
            DEPLOYMENT,
            containers(json!([null])),
            ".spec.template.spec.containers: element 0: associative list with keys may not have a null element",
        ),
        (
            DEPLOYMENT,
            containers(json!([{"name": "a"}, {"name": "a"}])),
            ".spec.template.spec.containers: duplicate entries for key [name=\"a\"]",
        ),
        (
            CONFIG_MAP,
            json!({"metadata": {"finalizers": ["a/b", "a/b"]}}),
            ".metadata.finalizers: duplicate entries for key [=\"a/b\"]",
        ),
        (
            CONFIG_MAP,
            json!({"data": 1, "metadata": []}),
            "errors:\n  .data: expected map, got &{1}\n  .metadata: expected map, got &{[]}",
        ),
    ] {
        assert_eq!(Object::new(kind).apply("alice", config).unwrap_err(), fault);
    }
}

#[test]
fn old_updaters_are_folded_together() {
    let mut map = Object::new(CONFIG_MAP);
    map.apply("alice", data(json!({"z": "0"}))).unwrap();
    let mut values = json!({"z": "0"});
    for number in 0..12 {
        values[format!("k{number:02}")] = json!("1");
        map.update(&format!("m{number:02}"), data(values.clone()));
    }
    let owners = map.owners();
    assert_eq!(owners.len(), 11);
    let first = ["alice Apply .data.z", "ancient-changes Update .data.k00 .data.k01 .data.k02"];
    assert_eq!(owners[..2], first);
}

#[test]
fn kubectl_takes_over_from_its_client_side_apply() {
    const NOTED: &str = "kubectl.kubernetes.io/last-applied-configuration";
    let noted = json!({"apiVersion": "v1", "data": {"a": "1"}}).to_string();
    let begin = |manager: &str, value: &str| {
        let mut map = Object::new(CONFIG_MAP);
        let annotations = json!({ NOTED: noted });
        let object = json!({"metadata": {"annotations": annotations}, "data": {"a": value}});
        map.update("kubectl-client-side-apply", object);
        map.apply(manager, data(json!({"a": "2"}))).map(|()| map)
    };
    let map = begin("kubectl", "1").unwrap();
    assert_eq!(
        map.at("/metadata/annotations")[NOTED],
        "{\"apiVersion\":\"v1\",\"data\":{\"a\":\"2\"}}\n"
    );
    for (manager, value) in [("carol", "1"), ("kubectl", "3")] {
        assert!(begin(manager, value).is_err(), "{manager} {value}");
    }
}

#[test]
fn clients_may_reset_or_replace_entries() {
    let kind = Object::new(CONFIG_MAP).kind;
    let stored = "[stored]";
    let entry = json!({"manager": "a", "operation": "Apply", "apiVersion": "v1",
        "fieldsType": "FieldsV1", "fieldsV1": {"f:data": {}}});
    let with = |field: &str, value: &str| {
        let mut entry = entry.clone();
        entry[field] = value.into();
        json!([entry])
    };
    let written = "[{\"manager\":\"a\",\"operation\":\"Apply\",\"apiVersion\":\"v1\",\"fieldsType\":\"FieldsV1\",\"fieldsV1\":{\"f:data\":{}}}]";
    for (sent, expected) in [
        (None, stored),
        (Some(Value::Null), stored),
        (Some(json!([])), ""),
        (Some(json!([{}])), ""),
        (Some(json!([entry])), written),
        (Some(with("operation", "Patch")), stored),
        (Some(with("fieldsType", "FieldsV2")), stored),
        (Some(with("apiVersion", "")), stored),
        (Some(with("apiVersion", "v9")), ""),
        (
            Some(
                json!([{"operation": "Update", "apiVersion": "v1", "fieldsType": "FieldsV1", "fieldsV1": {"data": {}}}]),
            ),
            stored,
        ),
    ] {
        assert_eq!(sent_or_stored(&kind, sent.clone(), stored), expected, "{sent:?}");
    }
}

#[test]
fn a_write_that_changes_only_times_changes_nothing() {
    let entry = |time: &str, fields: &str| {
        format!("[{{\"manager\":\"a\",\"time\":\"{time}\",\"fieldsV1\":{{\"f:{fields}\":{{}}}}}}]")
    };
    assert_eq!(keep_times(&entry("1", "a"), entry("2", "a")), entry("1", "a"));
    assert_eq!(keep_times(&entry("1", "a"), entry("2", "b")), entry("2", "b"));
}

#[test]
fn a_scale_shows_and_changes_the_owners_of_replicas() {
    let mut deployment = Object::new(DEPLOYMENT);
    deployment.apply("alice", json!({"spec": {"replicas": 1, "paused": true}})).unwrap();
    let path = ["spec", "replicas"];
    let scale = to_scale(&deployment.managed, &path).unwrap();
    assert!(scale.contains("autoscaling/v1") && !scale.contains("paused"), "{scale}");
    let same = from_scale(&deployment.managed, &scale, &path, "apps/v1").unwrap();
    assert_eq!(same, deployment.managed);
    let hpa = scale.replace("alice", "hpa").replace("Apply", "Update");
    deployment.managed = from_scale(&deployment.managed, &hpa, &path, "apps/v1").unwrap();
    assert_eq!(deployment.owners(), ["alice Apply .spec.paused", "hpa Update .spec.replicas"]);
}

fn any_element() -> impl Strategy<Value = Element<'static>> {
    prop_oneof![
        "[a-z.\"\\\\é]{0,4}".prop_map(|name| Element::Field(name.into())),
        (-5i64..5).prop_map(Element::Index),
        "[a-c]{0,2}".prop_map(|text| Element::of_keys(vec![("k".into(), Cow::Owned(text.into()))])),
        (0..3i64)
            .prop_map(|number| Element::of_keys(vec![("k".into(), Cow::Owned(number.into()))])),
    ]
}

fn any_set() -> impl Strategy<Value = Set<'static>> {
    let leaf = Just(Set::default());
    leaf.prop_recursive(4, 32, 4, |below| {
        let node = (any_element(), any::<bool>(), below);
        let node = node.prop_map(|(element, owned, below)| Node::new(element, owned, below));
        proptest::collection::vec(node, 0..4).prop_map(Set::of)
    })
}

proptest! {
    #[test]
    fn sets_read_back_as_written(fields in any_set()) {
        let entry = read("[{\"operation\":\"Update\",\"apiVersion\":\"v1\",\"fieldsType\":\"FieldsV1\"}]");
        let entries = vec![entry.unwrap().remove(0).with(fields.clone())];
        let written = write(entries);
        prop_assert_eq!(&read(&written).unwrap()[0].fields, &fields);
    }

    /// The operations agree with those on sets of paths.
    #[test]
    fn sets_are_sets_of_paths(a in any_set(), b in any_set()) {
        let paths = |set: &Set<'_>| std::collections::BTreeSet::from_iter(set.paths());
        let (pa, pb) = (paths(&a), paths(&b));
        let mut union = a.clone();
        union.unite(b.clone());
        prop_assert_eq!(paths(&union), &pa | &pb);
        prop_assert_eq!(paths(&a.intersection(&b)), &pa & &pb);
        let mut rest = a.clone();
        rest.subtract(&b);
        prop_assert_eq!(paths(&rest), &pa - &pb);
    }

    /// Objects are equal if nothing differs, and a merged configuration is there as a whole.
    #[test]
    fn objects_compare_and_merge(a in any_object(), b in any_object()) {
        let shape = Shape::Unknown { atomic: false };
        prop_assert_eq!(compare(shape, &a, &b).is_empty(), a == b);
        let mut merged = a;
        merge(shape, &mut merged, &b);
        let mut missing = field_set(shape, &b);
        missing.subtract(&field_set(shape, &merged));
        prop_assert!(missing.is_empty(), "{missing:?}");
        let once = merged.clone();
        merge(shape, &mut merged, &b);
        prop_assert_eq!(merged, once);
    }
}

fn any_object() -> impl Strategy<Value = Value> {
    proptest::collection::btree_map("[a-c]{1,2}", any_json(), 0..4)
        .prop_map(|members| Value::Object(members.into_iter().collect()))
}

fn any_json() -> impl Strategy<Value = Value> {
    let leaf = prop_oneof![
        Just(Value::Null),
        any::<bool>().prop_map(Value::from),
        any::<i8>().prop_map(Value::from),
        "[a-c]{0,2}".prop_map(Value::from),
    ];
    leaf.prop_recursive(4, 24, 4, |inner| {
        prop_oneof![
            proptest::collection::vec(inner.clone(), 0..4).prop_map(Value::from),
            proptest::collection::btree_map("[a-c]{1,2}", inner, 0..4)
                .prop_map(|members| Value::Object(members.into_iter().collect())),
        ]
    })
}
