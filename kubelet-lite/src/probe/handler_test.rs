//! Probe handlers against servers on loopback.

use serde_json::json;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::*;

const LONG: Duration = Duration::from_secs(60);

fn loopback(ports: Vec<(String, i32)>) -> Target {
    let dial = crate::runtime::dial_directly;
    Target { dial, container_id: "c".into(), ip: "127.0.0.1".into(), ports }
}

/// Answers each request by its path: `/status/CODE`, or `/to/LOCATION` with a redirect.
async fn server() -> Target {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let port = i32::from(listener.local_addr().expect("an address").port());
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            let mut request = [0; 1024];
            let read = stream.read(&mut request).await.unwrap_or(0);
            let text = String::from_utf8_lossy(&request[..read]);
            let path = text.split(' ').nth(1).unwrap_or_default();
            let answer = match path.strip_prefix("/to/") {
                Some(to) => {
                    format!("HTTP/1.1 302 x\r\nlocation: {to}\r\ncontent-length: 5\r\n\r\nmoved")
                }
                None => {
                    let status = path.trim_start_matches("/status/");
                    format!("HTTP/1.1 {status} x\r\ncontent-length: 0\r\n\r\n")
                }
            };
            let _ = stream.write_all(answer.as_bytes()).await;
        }
    });
    loopback(vec![("web".into(), port)])
}

async fn get(target: &Target, path: &str) -> Outcome {
    let action = json!({"port": "web", "path": path});
    http_get(target, &serde_json::from_value(action).expect("an action"), LONG).await
}

#[tokio::test]
async fn an_http_status_decides_after_redirects_on_the_same_host() {
    let target = server().await;
    let failed =
        |status: u16| Outcome::Failure(format!("HTTP probe failed with statuscode: {status}"));
    let elsewhere = "Probe terminated redirects, Response body: moved".to_owned();
    for (path, wanted) in [
        ("/status/204", Outcome::Success),
        ("/status/404", failed(404)),
        ("/to//status/200", Outcome::Success),
        ("/to//status/500", failed(500)),
        ("/to/http://localhost:1/", Outcome::Warning(elsewhere)),
    ] {
        assert_eq!(get(&target, path).await, wanted, "{path}");
    }
    let Outcome::Failure(endless) = get(&target, "/to/?").await else { panic!("a failure") };
    assert!(endless.ends_with("stopped after 10 redirects"), "{endless}");
}

#[tokio::test]
async fn a_refused_connection_reads_as_upstreams() {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let port = listener.local_addr().expect("an address").port();
    drop(listener);
    let target = loopback(vec![]);
    let action = serde_json::from_value(json!({"port": port, "path": "healthz"}));
    let refused = format!("dial tcp 127.0.0.1:{port}: connect: connection refused");
    assert_eq!(
        http_get(&target, &action.expect("an action"), LONG).await,
        Outcome::Failure(format!("Get \"http://127.0.0.1:{port}/healthz\": {refused}"))
    );
    assert!(target.port(&Port::Name("none".into())).is_err());
    assert!(target.port(&Port::Number(0)).is_err());
}

#[tokio::test]
async fn a_silent_server_times_out() {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let port = listener.local_addr().expect("an address").port();
    let target = loopback(vec![]);
    let action = serde_json::from_value(json!({"port": port})).expect("an action");
    let outcome = http_get(&target, &action, Duration::from_millis(50)).await;
    let Outcome::Failure(reason) = outcome else { panic!("a failure: {outcome:?}") };
    let wanted = format!("Get \"http://127.0.0.1:{port}/\": context deadline exceeded");
    assert!(reason.starts_with(&wanted), "{reason}");
}
