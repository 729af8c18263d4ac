//! Compressed and indented responses.

use std::io::Read;

use axum::body::Body;
use http::Method;
use http::header::{ACCEPT_ENCODING, CONTENT_ENCODING, USER_AGENT, VARY};
use http_body_util::BodyExt;
use serde_json::{Value, json};

use crate::harness::{CONFIG_MAPS, World, names};

#[tokio::test]
async fn large_answers_are_compressed_and_watches_are_not() {
    let world = World::new().await;
    for index in 0..60 {
        let object = json!({"metadata": {"name": format!("a{index:02}")}, "data": {"big": "x".repeat(3_000)}});
        world.post(CONFIG_MAPS, &object).await.expect(201);
    }
    let gzip = [(ACCEPT_ENCODING, "gzip")];
    let response = world.send(Method::GET, CONFIG_MAPS, &gzip, Body::empty()).await;
    assert_eq!(response.headers()[CONTENT_ENCODING], "gzip");
    assert_eq!(response.headers()[VARY], "Accept-Encoding");
    let body = response.into_body().collect().await.expect("a body").to_bytes();
    let mut text = String::new();
    flate2::read::GzDecoder::new(&body[..]).read_to_string(&mut text).expect("gzip");
    let list: Value = serde_json::from_str(&text).expect("JSON");
    assert_eq!(list, world.get(CONFIG_MAPS).await.expect(200));
    assert_eq!(names(&list).len(), 60);
    let watch = format!("{CONFIG_MAPS}?watch=true");
    for uri in [watch.as_str(), &format!("{CONFIG_MAPS}/a00"), "/version"] {
        let response = world.send(Method::GET, uri, &gzip, Body::empty()).await;
        assert!(!response.headers().contains_key(CONTENT_ENCODING), "{uri}");
    }
}

#[tokio::test]
async fn people_read_indented_json() {
    let world = World::new().await;
    world.config_map("a", json!({})).await;
    let uri = format!("{CONFIG_MAPS}/a");
    let plain = world.get(&uri).await;
    for (uri, agent, pretty) in [
        (format!("{uri}?pretty=true"), "kubectl/v1.37.0", true),
        (uri.clone(), "curl/8.5.0", true),
        (format!("{uri}?pretty=false"), "curl/8.5.0", false),
        (format!("{CONFIG_MAPS}/missing"), "curl/8.5.0", true),
    ] {
        let answer = world.ask(Method::GET, &uri, &[(USER_AGENT, agent)], Body::empty()).await;
        assert_eq!(answer.text.starts_with("{\n  \""), pretty, "{uri}: {}", answer.text);
        assert!(answer.code == 404 || answer.json() == plain.json());
    }
}
