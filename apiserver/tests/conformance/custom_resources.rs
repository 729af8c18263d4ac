//! Custom resources, from their definition to its deletion.

use std::time::{Duration, Instant};

use http::header::{ACCEPT, CONTENT_TYPE};
use http::{HeaderName, Method};
use objects::fields::items;
use serde_json::{Value, json};

use crate::harness::{Answer, World, names};

pub const DEFINITIONS: &str = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
pub const WIDGETS: &str = "/apis/example.com/v1/namespaces/default/widgets";

/// Longest wait for what happens in the background.
const TIMEOUT: Duration = Duration::from_secs(120);

pub fn definition(plural: &str, kind: &str, properties: &Value) -> Value {
    json!({
        "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": {"name": format!("{plural}.example.com")},
        "spec": {
            "group": "example.com", "scope": "Namespaced",
            "names": {"plural": plural, "kind": kind, "shortNames": [format!("{plural}-short")],
                      "categories": ["all"]},
            "versions": [{
                "name": "v1", "served": true, "storage": true,
                "schema": {"openAPIV3Schema": {"type": "object", "properties": properties}},
            }],
        },
    })
}

fn widgets() -> Value {
    definition(
        "widgets",
        "Widget",
        &json!({
            "spec": {
                "type": "object", "required": ["size"],
                "properties": {
                    "size": {"type": "integer", "minimum": 1},
                    "color": {"type": "string", "default": "blue"},
                    "replicas": {"type": "integer"},
                },
            },
            "status": {"type": "object", "properties": {
                "replicas": {"type": "integer"}, "selector": {"type": "string"}}},
        }),
    )
}

pub fn widget(name: &str, spec: &Value) -> Value {
    json!({"apiVersion": "example.com/v1", "kind": "Widget", "metadata": {"name": name}, "spec": spec})
}

fn condition<'a>(definition: &'a Value, kind: &str) -> &'a Value {
    let conditions = items(definition, "status.conditions");
    conditions.iter().find(|condition| condition["type"] == kind).unwrap_or(&Value::Null)
}

/// Asks until the answer is right.
pub async fn wait_for(world: &World, uri: &str, is_right: impl Fn(&Answer) -> bool) -> Answer {
    let start = Instant::now();
    loop {
        let answer = world.get(uri).await;
        if is_right(&answer) {
            return answer;
        }
        assert!(start.elapsed() < TIMEOUT, "{uri}: {}", answer.text);
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
}

async fn wait_for_condition(world: &World, name: &str, kind: &str, status: &str) -> Value {
    let uri = format!("{DEFINITIONS}/{name}");
    let is_right = |answer: &Answer| condition(&answer.json(), kind)["status"] == status;
    wait_for(world, &uri, is_right).await.expect(200)
}

pub async fn define(world: &World, definition: &Value) -> Value {
    world.post(DEFINITIONS, definition).await.expect(201);
    let name = definition["metadata"]["name"].as_str().expect("a name");
    wait_for_condition(world, name, "Established", "True").await
}

async fn world_with_widgets() -> World {
    let world = World::new().await;
    define(&world, &widgets()).await;
    world
}

#[tokio::test]
async fn a_definition_is_served_when_it_is_established() {
    let world = World::new().await;
    assert_eq!(world.get(WIDGETS).await.code, 404);
    world.post(&format!("{DEFINITIONS}?dryRun=All"), &widgets()).await.expect(201);
    world.get(&format!("{DEFINITIONS}/widgets.example.com")).await.refusal(404);
    let established = define(&world, &widgets()).await;
    assert_eq!(established["status"]["storedVersions"], json!(["v1"]));
    assert_eq!(established["status"]["acceptedNames"]["listKind"], "WidgetList");

    let created = world.post(WIDGETS, &widget("a", &json!({"size": 1}))).await.expect(201);
    assert_eq!(created["spec"], json!({"size": 1, "color": "blue"}));
    assert_eq!(created["metadata"]["generation"], 1);
    let list = world.get(WIDGETS).await.expect(200);
    assert_eq!((&list["kind"], names(&list)), (&json!("WidgetList"), vec!["a".to_owned()]));
    let mut events = world.watch(&format!("{WIDGETS}?watch=true")).await;
    assert_eq!(events.next_named().await, ("ADDED".to_owned(), "a".to_owned()));
    let patched =
        world.patch(&format!("{WIDGETS}/a"), "merge", &json!({"spec": {"size": 2}})).await;
    assert_eq!(patched.expect(200)["metadata"]["generation"], 2);
    assert_eq!(events.next().await.expect("a change")["object"]["spec"]["size"], 2);
    world.delete(&format!("{WIDGETS}/a")).await.expect(200);
    assert_eq!(events.next_named().await.0, "DELETED");
}

#[tokio::test]
async fn objects_follow_their_schema() {
    let world = world_with_widgets().await;
    let wrong = widget("a", &json!({"size": "big", "color": 1}));
    let (reason, message) = world.post(WIDGETS, &wrong).await.refusal(422);
    assert_eq!(reason, "Invalid");
    let expected = "spec.size: Invalid value: \"string\": spec.size in body must be of type integer: \
                    \"string\"";
    assert!(message.contains(expected), "{message}");
    let (_, message) = world.post(WIDGETS, &widget("a", &json!({}))).await.refusal(422);
    assert_eq!(message, "Widget.example.com \"a\" is invalid: spec.size: Required value");

    let unknown = widget("a", &json!({"size": 1, "weight": 2}));
    let strict = world.post(&format!("{WIDGETS}?fieldValidation=Strict"), &unknown).await;
    assert!(strict.refusal(400).1.contains("unknown field \"spec.weight\""));
    let warned = world.post(&format!("{WIDGETS}?fieldValidation=Warn"), &unknown).await;
    assert_eq!(warned.warnings(), ["299 - \"unknown field \\\"spec.weight\\\"\""]);
    assert_eq!(warned.expect(201)["spec"].get("weight"), None);

    // What a new schema does not have is no longer shown; what it adds is.
    let properties = "/spec/versions/0/schema/openAPIV3Schema/properties/spec/properties";
    let patch = json!([
        {"op": "remove", "path": format!("{properties}/color")},
        {"op": "add", "path": format!("{properties}/shape"),
         "value": {"type": "string", "default": "round"}},
    ]);
    let uri = format!("{DEFINITIONS}/widgets.example.com");
    let json_patch = [(CONTENT_TYPE, "application/json-patch+json")];
    world.ask(Method::PATCH, &uri, &json_patch, patch.to_string()).await.expect(200);
    let shown = json!({"size": 1, "shape": "round"});
    let is_new = |answer: &Answer| answer.json()["spec"] == shown;
    wait_for(&world, &format!("{WIDGETS}/a"), is_new).await;
    assert_eq!(world.get(WIDGETS).await.expect(200)["items"][0]["spec"], shown);
}

#[tokio::test]
async fn an_old_fault_is_forgiven_until_its_value_changes() {
    let world = world_with_widgets().await;
    world.post(WIDGETS, &widget("a", &json!({"size": 1}))).await.expect(201);
    let uri = format!("{DEFINITIONS}/widgets.example.com");
    let required = "/spec/versions/0/schema/openAPIV3Schema/properties/spec/required";
    let patch = json!([{"op": "replace", "path": required, "value": ["replicas"]}]);
    let json_patch = [(CONTENT_TYPE, "application/json-patch+json")];
    world.ask(Method::PATCH, &uri, &json_patch, patch.to_string()).await.expect(200);
    // Shown by a new object, which is refused once the new schema is in use.
    let start = Instant::now();
    let trial = format!("{WIDGETS}?dryRun=All");
    while world.post(&trial, &widget("b", &json!({"size": 1}))).await.code != 422 {
        assert!(start.elapsed() < TIMEOUT, "the new schema is never used");
        tokio::time::sleep(Duration::from_millis(1)).await;
    }

    let a = format!("{WIDGETS}/a");
    world.patch(&a, "merge", &json!({"metadata": {"labels": {"x": "y"}}})).await.expect(200);
    let (_, message) = world.patch(&a, "merge", &json!({"spec": {"size": 2}})).await.refusal(422);
    assert!(message.ends_with("spec.replicas: Required value"), "{message}");
}

#[tokio::test]
async fn subresources_columns_and_selectors_come_from_the_definition() {
    let world = World::new().await;
    let mut definition = widgets();
    let version = &mut definition["spec"]["versions"][0];
    version["subresources"] = json!({"status": {}, "scale": {
        "specReplicasPath": ".spec.replicas", "statusReplicasPath": ".status.replicas",
        "labelSelectorPath": ".status.selector"}});
    version["additionalPrinterColumns"] =
        json!([{"name": "Size", "type": "integer", "jsonPath": ".spec.size"}]);
    version["selectableFields"] = json!([{"jsonPath": ".spec.color"}]);
    define(&world, &definition).await;
    for (name, color) in [("a", "red"), ("b", "blue")] {
        let mut widget = widget(name, &json!({"size": 3, "color": color, "replicas": 1}));
        widget["status"] = json!({"replicas": 9});
        assert_eq!(world.post(WIDGETS, &widget).await.expect(201).get("status"), None);
    }

    let red = world.get(&format!("{WIDGETS}?fieldSelector=spec.color%3Dred")).await.expect(200);
    assert_eq!(names(&red), ["a"]);
    world.get(&format!("{WIDGETS}?fieldSelector=spec.size%3D3")).await.refusal(400);

    let table =
        world.get_as(WIDGETS, "application/json;as=Table;v=v1;g=meta.k8s.io").await.expect(200);
    let columns = items(&table, "columnDefinitions").iter().map(|column| &column["name"]);
    assert_eq!(columns.collect::<Vec<_>>(), ["Name", "Size"]);
    assert_eq!(table["rows"][1]["cells"], json!(["b", 3]));

    let a = format!("{WIDGETS}/a");
    let status = json!({"spec": {"size": 7}, "status": {"replicas": 1, "selector": "app=a"}});
    let changed = world.patch(&format!("{a}/status"), "merge", &status).await.expect(200);
    assert_eq!((&changed["spec"]["size"], &changed["status"]["replicas"]), (&json!(3), &json!(1)));
    assert_eq!(changed["metadata"]["generation"], 1);
    let scale =
        world.patch(&format!("{a}/scale"), "merge", &json!({"spec": {"replicas": 4}})).await;
    let scale = scale.expect(200);
    assert_eq!(scale["kind"], "Scale");
    assert_eq!(scale["spec"]["replicas"], 4);
    assert_eq!(scale["status"], json!({"replicas": 1, "selector": "app=a"}));
    assert_eq!(world.get(&a).await.expect(200)["spec"]["replicas"], 4);
}

#[tokio::test]
async fn versions_share_their_objects() {
    let world = World::new().await;
    let mut definition = widgets();
    let mut second = definition["spec"]["versions"][0].clone();
    second["name"] = "v2".into();
    second["storage"] = false.into();
    second["schema"]["openAPIV3Schema"]["properties"]["spec"]["properties"]["weight"] =
        json!({"type": "integer", "default": 5});
    definition["spec"]["versions"].as_array_mut().expect("versions").push(second);
    define(&world, &definition).await;
    world.post(WIDGETS, &widget("a", &json!({"size": 1}))).await.expect(201);
    let second = WIDGETS.replace("/v1/", "/v2/");
    let seen = world.get(&format!("{second}/a")).await.expect(200);
    assert_eq!(seen["apiVersion"], "example.com/v2");
    let list = world.get(&second).await.expect(200);
    assert_eq!(list["items"][0]["apiVersion"], "example.com/v2");
    let group = world.get("/apis/example.com").await.expect(200);
    assert_eq!(group["preferredVersion"]["version"], "v2");
}

#[tokio::test]
async fn discovery_and_documents_have_custom_resources() {
    let world = world_with_widgets().await;
    let resources = world.get("/apis/example.com/v1").await.expect(200);
    let widgets = &resources["resources"][0];
    assert_eq!(widgets["singularName"], "widget");
    assert_eq!(widgets["shortNames"], json!(["widgets-short"]));
    assert_eq!(widgets["categories"], json!(["all"]));
    let aggregated = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList";
    let groups = world.get_as("/apis", aggregated).await.expect(200);
    let last = items(&groups, "items").last().expect("a group");
    assert_eq!(last["metadata"]["name"], "example.com");
    assert_eq!(last["versions"][0]["resources"][0]["responseKind"]["kind"], "Widget");

    let document = world.get("/openapi/v3/apis/example.com/v1").await.expect(200);
    assert!(!document["paths"].to_string().contains("strategic-merge"));
    let spec = "/components/schemas/com.example.v1.Widget/properties/spec";
    let spec = document.pointer(spec).expect("the schema");
    assert_eq!(spec["properties"]["size"], json!({"type": "integer", "minimum": 1}));
    let document = world.get("/openapi/v2").await.expect(200);
    assert!(document.pointer("/definitions/com.example.v1.Widget").is_some());
    world.delete(&format!("{DEFINITIONS}/widgets.example.com")).await.expect(200);
    wait_for(&world, "/apis/example.com", |answer| answer.code == 404).await;
    let document = world.get("/openapi/v2").await.expect(200);
    assert!(document.pointer("/definitions/com.example.v1.Widget").is_none());
}

#[tokio::test]
async fn names_belong_to_the_first_definition() {
    let world = world_with_widgets().await;
    world.post(DEFINITIONS, &definition("gadgets", "Widget", &json!({}))).await.expect(201);
    let refused = wait_for_condition(&world, "gadgets.example.com", "NamesAccepted", "False").await;
    let conflict = condition(&refused, "NamesAccepted");
    assert_eq!(conflict["reason"], "ListKindConflict");
    assert_eq!(conflict["message"], "\"WidgetList\" is already in use");
    assert_eq!(condition(&refused, "Established")["status"], "False");
    assert_eq!(world.get(&WIDGETS.replace("widgets", "gadgets")).await.code, 404);

    world.delete(&format!("{DEFINITIONS}/widgets.example.com")).await.expect(200);
    wait_for_condition(&world, "gadgets.example.com", "Established", "True").await;
    world.get(&WIDGETS.replace("widgets", "gadgets")).await.expect(200);
}

#[tokio::test]
async fn a_definition_takes_its_objects_along() {
    let world = world_with_widgets().await;
    let mut held = widget("held", &json!({"size": 1}));
    held["metadata"]["finalizers"] = json!(["example.com/hold"]);
    world.post(WIDGETS, &held).await.expect(201);
    world.post(WIDGETS, &widget("free", &json!({"size": 1}))).await.expect(201);

    let uri = format!("{DEFINITIONS}/widgets.example.com");
    let deleting = world.delete(&uri).await.expect(200);
    assert_eq!(condition(&deleting, "Terminating")["reason"], "InstanceDeletionPending");
    wait_for(&world, WIDGETS, |answer| names(&answer.json()) == ["held"]).await;
    world.post(WIDGETS, &widget("late", &json!({"size": 1}))).await.refused_with(403, "late");
    let state = wait_for_condition(&world, "widgets.example.com", "Terminating", "True").await;
    assert_eq!(condition(&state, "Terminating")["reason"], "InstanceDeletionInProgress");

    let release = json!({"metadata": {"finalizers": null}});
    world.patch(&format!("{WIDGETS}/held"), "merge", &release).await.expect(200);
    wait_for(&world, &uri, |answer| answer.code == 404).await;
    wait_for(&world, WIDGETS, |answer| answer.code == 404).await;
}

#[tokio::test]
async fn definitions_and_objects_survive_a_restart() {
    let world = world_with_widgets().await;
    world.post(WIDGETS, &widget("a", &json!({"size": 1}))).await.expect(201);
    let again = World::over(world.store.clone()).await;
    drop(world);
    assert_eq!(names(&again.get(WIDGETS).await.expect(200)), ["a"]);
}

#[tokio::test]
async fn bodies_name_their_kind_and_come_in_yaml() {
    let world = world_with_widgets().await;
    let yaml =
        "apiVersion: example.com/v1\nkind: Widget\nmetadata: {name: from-yaml}\nspec: {size: 1}\n";
    let content_type: [(HeaderName, &str); 2] =
        [(CONTENT_TYPE, "application/yaml"), (ACCEPT, "application/yaml")];
    let created = world.ask(Method::POST, WIDGETS, &content_type, yaml).await;
    assert_eq!(created.code, 201, "{}", created.text);
    assert!(created.text.contains("color: blue"), "{}", created.text);
    let nameless = json!({"metadata": {"name": "n"}, "spec": {"size": 1}});
    assert!(world.post(WIDGETS, &nameless).await.refusal(400).1.contains("'Kind' is missing"));
    let strategic =
        world.patch(&format!("{WIDGETS}/from-yaml"), "strategic-merge", &json!({})).await;
    assert_eq!(strategic.refusal(415).0, "UnsupportedMediaType");
}

/// Asserts that a verb finds the widgets `a` and `b` at a revision. False if that has not come in time.
async fn sees_both_widgets(world: &World, verb: &str, revision: i64) -> bool {
    let uri = format!("{WIDGETS}?resourceVersion={revision}&resourceVersionMatch");
    let answer = match verb {
        "list" => world.get(&format!("{uri}=NotOlderThan")).await,
        "exact list" => world.get(&format!("{uri}=Exact")).await,
        "get" => world.get(&format!("{WIDGETS}/b?resourceVersion={revision}")).await,
        "deletecollection" => world.delete(&format!("{uri}=NotOlderThan")).await,
        _ => {
            let options = "watch=true&sendInitialEvents=true&allowWatchBookmarks=true";
            let mut events = world.watch(&format!("{uri}=NotOlderThan&{options}")).await;
            let first = events.next().await.expect("an event");
            if first["object"]["code"] == 504 {
                return false;
            }
            assert_eq!(first["object"]["metadata"]["name"], "a", "{first}");
            assert_eq!(events.next_named().await.1, "b");
            return true;
        }
    };
    if answer.code == 504 {
        return false;
    }
    let found = answer.expect(200);
    assert!(verb == "get" || names(&found) == ["a", "b"], "{verb}: {found}");
    true
}

/// Each request waits for a revision that is written only after the definition has changed.
#[tokio::test]
async fn a_request_that_outlasts_its_definition_sees_all_objects() {
    const WRITES_AHEAD: i64 = 10;
    for verb in ["list", "exact list", "get", "watch", "deletecollection"] {
        let world = world_with_widgets().await;
        let first = world.post(WIDGETS, &widget("a", &json!({"size": 1}))).await.expect(201);
        let awaited = crate::harness::version(&first) + WRITES_AHEAD;
        let request = async {
            // On a busy machine, the server's wait may end before the upgrade does.
            while !sees_both_widgets(&world, verb, awaited).await {}
        };
        let upgrade = async {
            let path = "/spec/versions/0/schema/openAPIV3Schema/properties/spec/properties/shape";
            let shape = json!({"type": "string", "default": "round"});
            let patch = json!([{"op": "add", "path": path, "value": shape}]);
            let definition = format!("{DEFINITIONS}/widgets.example.com");
            world.patch(&definition, "json", &patch).await.expect(200);
            wait_for(&world, WIDGETS, |list| list.text.contains("round")).await;
            world.post(WIDGETS, &widget("b", &json!({"size": 1}))).await.expect(201);
            for filler in 0..WRITES_AHEAD {
                world.config_map(&format!("filler-{filler}"), json!({})).await;
            }
        };
        tokio::join!(request, upgrade);
    }
}
