//! Tests of extenders, with a server on loopback.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpListener;

use scheduler::configuration::Configuration;
use serde_json::{Value, json};

use crate::cluster::{Cluster, node_of, scheduled};
use crate::world::*;

/// Rejects node `a`, and all nodes for the pod `nowhere`; prefers `c`; fails for the pod `broken`.
fn answer(verb: &str, body: &Value) -> Value {
    let nodes = body["Nodes"]["items"].as_array().into_iter().flatten();
    match (verb, body["Pod"]["metadata"]["name"].as_str()) {
        ("/filter", Some("nowhere")) => json!({"failedNodes": {"a": "no", "b": "no", "c": "no"}}),
        ("/filter", Some("broken")) => json!({"Error": "out of order"}),
        ("/filter", _) => {
            json!({"Nodes": {"items": Vec::from_iter(nodes.filter(|node| node["metadata"]["name"] != "a"))}})
        }
        ("/score", _) if body["NodeNames"] == json!(["b", "c"]) => {
            json!([{"Host": "c", "Score": 10}])
        }
        _ => json!({"Error": format!("{verb} of {} to {}", body["PodName"], body["Node"])}),
    }
}

fn serve() -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    std::thread::spawn(move || {
        listener.incoming().try_for_each(|stream| {
            let mut stream = BufReader::new(stream.ok()?);
            let head: Vec<_> = (&mut stream)
                .lines()
                .map_while(|line| line.ok().filter(|line| !line.is_empty()))
                .collect();
            let mut body =
                vec![
                    0;
                    head.iter()
                        .find_map(|line| line.strip_prefix("content-length: ")?.parse().ok())?
                ];
            stream.read_exact(&mut body).ok()?;
            let answer = answer(head[0].split(' ').nth(1)?, &serde_json::from_slice(&body).ok()?);
            write!(stream.get_mut(), "HTTP/1.0 200 OK\r\n\r\n{answer}").ok()
        })
    });
    url
}

fn parse(extenders: Value) -> Result<Configuration, String> {
    Configuration::from_value(
        json!({"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration", "extenders": extenders}),
    ).map_err(|refusals| refusals.to_string())
}

#[tokio::test]
async fn extenders_filter_score_and_bind() {
    let url = serve();
    let extenders = [
        json!({"filterVerb": "unknown", "ignorable": true}),
        json!({"filterVerb": "filter"}),
        json!({"prioritizeVerb": "score", "weight": 5, "nodeCacheCapable": true}),
        json!({"bindVerb": "bind", "managedResources": [{"name": "x.io/y", "ignoredByScheduler": true}]}),
    ];
    let common = json!({"urlPrefix": url, "httpTimeout": "1m30s"});
    let extenders =
        parse(extenders.iter().map(|own| objects::patch::merge(own, &common)).collect())
            .unwrap()
            .extenders;
    let cluster = Cluster::start_with(extenders).await;
    let mut small = node("c");
    small["status"]["allocatable"]["cpu"] = "200m".into();
    for node in [node("a"), node("b"), small] {
        cluster.add_node(node).await;
    }
    let limits = json!({"containers": [{"name": "c", "resources": {"limits": {"x.io/y": "1"}}}]});
    for (name, spec, part) in [
        ("nowhere", json!({}), "0/3 nodes are available: 3 no."),
        ("broken", json!({}), "/filter failed: out of order"),
        ("managed", limits, r#"/bind of "managed" to "c""#),
    ] {
        cluster.add_pod(pod(name, spec)).await;
        cluster
            .until(name, |pod| scheduled(pod).filter(|(.., message)| message.contains(part)))
            .await;
    }
    cluster.add_pod(pod("plain", json!({}))).await;
    assert_eq!(cluster.until("plain", node_of).await, "c");
}

#[test]
fn faults_of_extenders_are_named() {
    for (field, value, named) in [
        ("urlPrefix", json!("localhost"), "urlPrefix"),
        ("prioritizeVerb", json!("p"), "weight"),
        ("preemptVerb", json!("p"), "preemptVerb"),
        ("httpTimeout", json!("-1s"), "httpTimeout"),
        ("tlsConfig", json!({"caFile": "/none/such"}), "caFile"),
        ("bindVerb", json!("b"), "only one"),
    ] {
        let mut extender = json!({"urlPrefix": "http://localhost"});
        extender[field] = value;
        let error = parse(json!([extender, extender])).unwrap_err();
        assert!(error.contains(named), "{error}");
    }
}
