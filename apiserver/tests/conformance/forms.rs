//! Objects in other forms than the stored one. A conversion shows as a read of the stored value.

use bytes::Bytes;
use http::Method;
use http::header::ACCEPT;
use http_body_util::BodyExt;
use serde_json::json;

use crate::custom_resources::{DEFINITIONS, WIDGETS, define, definition, wait_for, widget};
use crate::damage::start;
use crate::faulty_store::Disk;
use crate::harness::{CONFIG_MAPS, TIMEOUT, World, empty_store};

const JSON: &str = "application/json";
const PROTOBUF: &str = "application/vnd.kubernetes.protobuf";
const TABLE: &str = "application/json;as=Table;g=meta.k8s.io;v=v1";
const METADATA: &str = ";as=PartialObjectMetadata;g=meta.k8s.io;v=v1";

/// The first piece of the body, which for these sizes has the whole object.
async fn first_piece(world: &World, uri: &str, accept: &str) -> Bytes {
    let response = world.send(Method::GET, uri, &[(ACCEPT, accept)], "").await;
    assert_eq!(response.status(), 200, "{uri} as {accept}");
    let mut body = response.into_body();
    let frame = tokio::time::timeout(TIMEOUT, body.frame()).await.expect("a piece in time");
    frame.expect("a piece").expect("no error").into_data().expect("data")
}

/// Reads the object `a` by lists, gets and a watch, and expects a text in each response.
async fn read_in_all_ways(world: &World, collection: &str, accept: &str, expected: &str) {
    let of_list = accept.replace("ObjectMetadata", "ObjectMetadataList");
    let lists = ["", "?limit=1"].map(|ending| (ending, of_list.as_str()));
    let others = ["/a", "/a?resourceVersion=0", "?watch=true"].map(|ending| (ending, accept));
    for (ending, accept) in lists.into_iter().chain(others) {
        let piece = first_piece(world, &format!("{collection}{ending}"), accept).await;
        let text = String::from_utf8_lossy(&piece);
        assert!(text.contains(expected), "{ending} as {accept}: {text}");
    }
}

#[tokio::test]
async fn each_state_is_converted_once_and_metadata_needs_no_body() {
    let key = "/registry/configmaps/default/a";
    let disk = Disk::default();
    let world = start(empty_store().await, &disk).await;
    world.config_map("a", json!({})).await;
    for state in ["first-state", "second-state"] {
        let patch =
            json!({"metadata": {"labels": {"state": state}}, "data": {"k": "x".repeat(30_000)}});
        world.patch(&format!("{CONFIG_MAPS}/a"), "merge", &patch).await.expect(200);
        world.get(CONFIG_MAPS).await.expect(200);
        disk.take_reads(key);
        for (accept, reads) in [
            (format!("{JSON}{METADATA}"), 0),
            (format!("{PROTOBUF}{METADATA}"), 0),
            (PROTOBUF.to_owned(), 1),
            (TABLE.to_owned(), 1),
        ] {
            read_in_all_ways(&world, CONFIG_MAPS, &accept, state).await;
            assert_eq!(disk.take_reads(key), reads, "{accept}");
        }
    }
}

#[tokio::test]
async fn versions_of_a_built_in_kind_have_forms_of_their_own() {
    let key = "/registry/horizontalpodautoscalers/default/a";
    let scalers = |version| {
        format!("/apis/autoscaling/{version}/namespaces/default/horizontalpodautoscalers")
    };
    let disk = Disk::default();
    let world = start(empty_store().await, &disk).await;
    let target = json!({"type": "Utilization", "averageUtilization": 50});
    let scaler = json!({"metadata": {"name": "a"}, "spec": {"maxReplicas": 3,
        "scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"},
        "metrics": [{"type": "Resource", "resource": {"name": "memory", "target": target}}]}});
    world.post(&scalers("v2"), &scaler).await.expect(201);
    for accept in [JSON.to_owned(), PROTOBUF.to_owned(), format!("{PROTOBUF}{METADATA}")] {
        read_in_all_ways(&world, &scalers("v2"), &accept, "default").await;
        disk.take_reads(key);
        read_in_all_ways(
            &world,
            &scalers("v1"),
            &accept,
            "autoscaling.alpha.kubernetes.io/metrics",
        )
        .await;
        assert_eq!(disk.take_reads(key), 1, "{accept}");
    }
}

#[tokio::test]
async fn custom_objects_get_a_version_a_row_and_a_new_default_once() {
    let key = "/registry/example.com/widgets/default/a";
    let disk = Disk::default();
    let world = start(empty_store().await, &disk).await;
    let mut widgets = definition("widgets", "Widget", &json!({"spec": {"type": "object"}}));
    let first = widgets["spec"]["versions"][0].clone();
    let second = json!({"name": "v2", "served": true, "storage": false, "schema": first["schema"]});
    widgets["spec"]["versions"] = json!([first, second]);
    define(&world, &widgets).await;
    world.post(WIDGETS, &widget("a", &json!({}))).await.expect(201);
    world.get(WIDGETS).await.expect(200);
    disk.take_reads(key);
    for (accept, expected) in
        [(JSON, r#"example.com/v2","kind":"Widget""#), (TABLE, r#""cells":["a",""#)]
    {
        read_in_all_ways(&world, &WIDGETS.replace("v1", "v2"), accept, expected).await;
        assert_eq!(disk.take_reads(key), 1, "{accept}");
    }

    let schema = &mut widgets["spec"]["versions"][0]["schema"]["openAPIV3Schema"];
    schema["properties"]["mode"] = json!({"type": "string", "default": "plain"});
    world.patch(&format!("{DEFINITIONS}/widgets.example.com"), "merge", &widgets).await.expect(200);
    wait_for(&world, WIDGETS, |list| list.text.contains("plain")).await;
    disk.take_reads(key);
    read_in_all_ways(&world, WIDGETS, JSON, "plain").await;
    assert_eq!(disk.take_reads(key), 0);
}
