//! Logs and other routes of the kubelet's server.

use std::fs::File;
use std::io::Write;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;

use axum::body::{Body, to_bytes};
use axum::http::{Request, StatusCode};
use futures::StreamExt;
use kubelet_lite::KubeletServer;
use kubelet_lite::hollow::Hollow;
use kubelet_lite::runtime::host::rotation::shift;
use kubelet_lite::server::{Nodes, router};
use serde_json::json;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio_util::sync::CancellationToken;
use tower::ServiceExt;

use crate::cluster::Cluster;
use crate::recorder::Recorder;

pub async fn ask(nodes: &Nodes, path: &str) -> (StatusCode, String) {
    let request = Request::get(path).body(Body::empty()).expect("a request");
    let response = router(nodes.clone()).oneshot(request).await.expect("an answer");
    let status = response.status();
    let body = to_bytes(response.into_body(), usize::MAX).await.expect("a body");
    (status, String::from_utf8_lossy(&body).into_owned())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_server_serves_logs_pods_and_health() {
    let cluster = Cluster::hollow().await;
    let kubelet = cluster.kubelet().await;
    cluster.pod("web", json!({}), json!({})).await;
    cluster.until_phase("web", "Running").await;
    let nodes = Nodes::new(vec![kubelet.node.clone()]);
    let logs = "/containerLogs/default/web/c";
    let line = "hollow container c\n".to_owned();
    assert_eq!(ask(&nodes, logs).await, (StatusCode::OK, line.clone()));
    assert_eq!(ask(&nodes, &format!("{logs}?tailLines=1&limitBytes=6")).await.1, "hollow");
    assert!(
        ask(&nodes, &format!("{logs}?timestamps=true")).await.1.ends_with(&format!("Z {line}"))
    );
    let refused = [
        ("/containerLogs/default/web/d", StatusCode::NOT_FOUND),
        ("/containerLogs/default/none/c", StatusCode::NOT_FOUND),
        ("/containerLogs/default/web/c?previous=true", StatusCode::BAD_REQUEST),
        ("/containerLogs/default/web/c?tailLines=x", StatusCode::BAD_REQUEST),
        ("/exec/default/web/c", StatusCode::BAD_REQUEST),
        ("/nowhere", StatusCode::NOT_FOUND),
    ];
    for (path, status) in refused {
        assert_eq!(ask(&nodes, path).await.0, status, "{path}");
    }
    assert_eq!(ask(&nodes, "/healthz").await.1, "ok");
    let (_, pods) = ask(&nodes, "/pods").await;
    let pods: serde_json::Value = serde_json::from_str(&pods).expect("a list");
    assert_eq!(pods["items"][0]["metadata"]["name"], "web");
    assert!(ask(&nodes, "/metrics").await.1.contains("kubelet_running_pods 1\n"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_previous_log_is_that_of_last_state() {
    let cluster = Cluster::hollow().await;
    let kubelet = cluster.kubelet().await;
    // Runs for two seconds, so that the two runs differ in their timestamps.
    let ends = json!({"coracle.io/hollow-run-seconds": "2", "coracle.io/hollow-exit-code": "1"});
    cluster.pod("loop", ends, json!({})).await;
    let waits = |pod: &serde_json::Value| {
        let container = &pod["status"]["containerStatuses"][0];
        container["restartCount"] == 1 && container["state"]["waiting"].is_object()
    };
    let pod = cluster.until_pod("loop", "in back-off", waits).await;
    let ended = &pod["status"]["containerStatuses"][0]["lastState"]["terminated"];
    let nodes = Nodes::new(vec![kubelet.node.clone()]);
    let path = "/containerLogs/default/loop/c?previous=true&timestamps=true";
    let (status, text) = ask(&nodes, path).await;
    let started_at = ended["startedAt"].as_str().expect("a time");
    assert_eq!((status, text), (StatusCode::OK, format!("{started_at} hollow container c\n")));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_followed_log_ends_with_its_container() {
    let recorder = Arc::new(Recorder::new());
    let cluster = Cluster::with(recorder.clone()).await;
    let kubelet = cluster.kubelet().await;
    cluster.pod("web", json!({}), json!({"restartPolicy": "Never"})).await;
    cluster.until_phase("web", "Running").await;
    let log = recorder.config("c").log_path;
    let append = |text: &str| {
        let mut file = File::options().create(true).append(true).open(&log).expect("the log opens");
        file.write_all(text.as_bytes()).expect("the log is written");
    };
    append("2026-01-01T00:00:01Z stdout F one\n2026-01-01T00:00:02Z stdout F two\n");
    let nodes = Nodes::new(vec![kubelet.node.clone()]);
    let path = "/containerLogs/default/web/c?follow=true&tailLines=1";
    let request = Request::get(path).body(Body::empty()).expect("a request");
    let response = router(nodes).oneshot(request).await.expect("an answer");
    let mut body = response.into_body().into_data_stream();
    assert_eq!(body.next().await.expect("more").expect("text"), "two\n");
    append("2026-01-01T00:00:03Z stdout F thr");
    append("ee\n");
    assert_eq!(body.next().await.expect("more").expect("text"), "three\n");
    append("2026-01-01T00:00:04Z stdout F last\n");
    let container = cluster.runtime.list_containers(None).await.expect("a list").remove(0);
    cluster.runtime.stop_container(&container.id, 0).await.expect("stopped");
    assert_eq!(body.next().await.expect("more").expect("text"), "last\n");
    assert!(body.next().await.is_none(), "the log has ended");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_log_includes_its_rotated_files() {
    let recorder = Arc::new(Recorder::new());
    let cluster = Cluster::with(recorder.clone()).await;
    let kubelet = cluster.kubelet().await;
    cluster.pod("web", json!({}), json!({"restartPolicy": "Never"})).await;
    cluster.until_phase("web", "Running").await;
    let log = recorder.config("c").log_path;
    // Begins a file with a line for each of these seconds.
    let rotate = |seconds: &[u8]| {
        shift(&log, 9).expect("a rotation");
        let line = |second| format!("2020-01-01T00:00:0{second}Z stdout F {second}\n");
        std::fs::write(&log, seconds.iter().map(line).collect::<String>()).expect("a file");
    };
    for seconds in [&[1, 2][..], &[3, 4], &[5], &[]] {
        rotate(seconds);
    }
    let nodes = Nodes::new(vec![kubelet.node.clone()]);
    let path = |query| format!("/containerLogs/default/web/c?{query}");
    for (query, expected) in [
        ("", "1\n2\n3\n4\n5\n"),
        ("tailLines=0", ""),
        ("tailLines=1", "5\n"),
        ("tailLines=3", "3\n4\n5\n"),
        ("tailLines=4", "2\n3\n4\n5\n"),
        ("tailLines=9", "1\n2\n3\n4\n5\n"),
        ("limitBytes=5", "1\n2\n3"),
        ("tailLines=4&limitBytes=4&follow=true", "2\n3\n"),
        ("sinceTime=2020-01-01T00:00:02Z", "2\n3\n4\n5\n"),
        ("sinceTime=2020-01-01T00:00:04Z&tailLines=3", "4\n5\n"),
        ("sinceTime=2999-01-01T00:00:00Z", ""),
    ] {
        assert_eq!(ask(&nodes, &path(query)).await.1, expected, "{query}");
    }

    let request = Request::get(path("follow=true&tailLines=2")).body(Body::empty());
    let response = router(nodes).oneshot(request.expect("a request")).await.expect("an answer");
    let mut body = response.into_body().into_data_stream();
    assert_eq!(body.next().await.expect("more").expect("text"), "4\n");
    for seconds in [&[6][..], &[7, 8], &[9]] {
        rotate(seconds);
    }
    let container = cluster.runtime.list_containers(None).await.expect("a list").remove(0);
    cluster.runtime.stop_container(&container.id, 0).await.expect("stopped");
    let rest = to_bytes(Body::from_stream(body), usize::MAX).await.expect("a body");
    assert_eq!(rest, "5\n6\n7\n8\n9\n");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn logs_go_through_the_apiserver_to_those_who_may() {
    let files = tempfile::tempdir().expect("a directory");
    let host = certs::HostNames {
        node_name: "n1".to_owned(),
        addresses: vec![Ipv4Addr::LOCALHOST.into()],
        service_address: None,
    };
    let pki = certs::ClusterPki::ensure(files.path(), &host).expect("a PKI");
    let ca = pki.ca.certificate_pem();
    let of_apiserver = certs::client_config(ca, Some(&pki.apiserver_kubelet_client));
    let runtime = Arc::new(Hollow::new(Ipv4Addr::new(10, 79, 0, 0), 16));
    let cluster =
        Cluster::with_tls(runtime, Some(of_apiserver.expect("a configuration").into())).await;
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let address = listener.local_addr().expect("an address");
    let kubelet = cluster.kubelet_with(|config| config.kubelet_port = address.port()).await;
    let pair = pki.issue_kubelet_server(&host).expect("a certificate");
    let tls = certs::server_config(&pair, ca, certs::ClientAuth::Required, &["http/1.1"]);
    let (tls, cancel) = (tls.expect("a configuration"), CancellationToken::new());
    let nodes = Nodes::new(vec![kubelet.node.clone()]);
    let server = tokio::spawn(KubeletServer::serve(listener, tls, nodes, cancel.clone()));

    cluster.pod("web", json!({}), json!({})).await;
    cluster.until_phase("web", "Running").await;
    let logs = "/api/v1/namespaces/default/pods/web/log";
    assert_eq!(cluster.text(logs).await.expect("a log"), "hollow container c\n");
    let refused =
        cluster.text(&format!("{logs}?previous=true")).await.expect_err("no previous one");
    let message = "previous terminated container \"c\" in pod \"web\" not found";
    assert!(refused.to_string().contains(message), "{refused}");

    // Certificates of the cluster that are not the apiserver's or an administrator's.
    let other = certs::client_config(ca, Some(&pki.apiserver_etcd_client));
    assert!(
        ask_tls(address, other.expect("a configuration"), "").await.is_none(),
        "not of this CA"
    );
    let node = pki.ca.issue(&certs::Leaf::client("system:node:n2", Some("system:nodes")));
    let node = certs::client_config(ca, Some(&node.expect("a certificate")));
    let answer = ask_tls(address, node.expect("a configuration"), "").await.expect("an answer");
    assert!(
        answer.starts_with("HTTP/1.1 403") && answer.contains("user=system:node:n2"),
        "{answer}"
    );
    let nobody = certs::client_config(ca, None).expect("a configuration");
    assert!(ask_tls(address, nobody, "").await.is_none(), "a certificate is required");
    cancel.cancel();
    server.await.expect("the server ends");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_kubelet_that_refuses_tokens_takes_only_certificates() {
    let files = tempfile::tempdir().expect("a directory");
    let host = certs::HostNames {
        node_name: "n1".to_owned(),
        addresses: vec![Ipv4Addr::LOCALHOST.into()],
        service_address: None,
    };
    let pki = certs::ClusterPki::ensure(files.path(), &host).expect("a PKI");
    let ca = pki.ca.certificate_pem();
    let pair = pki.issue_kubelet_server(&host).expect("a certificate");
    // The account has no rights, so 403 shows that its token was accepted.
    for (refuses_tokens, expected) in [(false, "HTTP/1.1 403"), (true, "HTTP/1.1 401")] {
        let cluster = Cluster::hollow().await;
        let kubelet =
            cluster.kubelet_with(|config| config.policy.refuses_tokens = refuses_tokens).await;
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let address = listener.local_addr().expect("an address");
        let tls = certs::server_config(&pair, ca, certs::ClientAuth::Optional, &["http/1.1"]);
        let tls = tls.expect("a configuration");
        let nodes = Nodes::new(vec![kubelet.node.clone()]);
        let cancel = CancellationToken::new();
        let server = tokio::spawn(KubeletServer::serve(listener, tls, nodes, cancel.clone()));

        let path = "/api/v1/namespaces/default/serviceaccounts/default/token";
        let issued = cluster.create(path, &json!({"spec": {}})).await;
        let token = issued["status"]["token"].as_str().expect("a token");
        let header = format!("authorization: Bearer {token}\r\n");
        let nobody = certs::client_config(ca, None).expect("a configuration");
        let answer = ask_tls(address, nobody, &header).await.expect("an answer");
        assert!(answer.starts_with(expected), "{answer}");

        let of_apiserver = certs::client_config(ca, Some(&pki.apiserver_kubelet_client));
        let answer = ask_tls(address, of_apiserver.expect("a configuration"), "").await;
        let answer = answer.expect("an answer");
        assert!(answer.starts_with("HTTP/1.1 200"), "{answer}");
        cancel.cancel();
        server.await.expect("the server ends");
        kubelet.stop().await;
    }
}

/// The answer to `GET /healthz`, if the handshake lets it through. `headers` are whole lines.
async fn ask_tls(
    address: SocketAddr,
    tls: Arc<rustls::ClientConfig>,
    headers: &str,
) -> Option<String> {
    let stream = TcpStream::connect(address).await.expect("a connection");
    let name = rustls::pki_types::ServerName::from(address.ip());
    let mut stream = tokio_rustls::TlsConnector::from(tls).connect(name, stream).await.ok()?;
    let request =
        format!("GET /healthz HTTP/1.1\r\nhost: n1\r\nconnection: close\r\n{headers}\r\n");
    stream.write_all(request.as_bytes()).await.ok()?;
    let mut answer = String::new();
    stream.read_to_string(&mut answer).await.ok()?;
    Some(answer)
}
