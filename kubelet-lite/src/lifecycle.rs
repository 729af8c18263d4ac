//! postStart and preStop hooks.

use std::time::Duration;

use client::EventType::Warning;

use crate::pod::shared::Shared;
use crate::pod::types::{Handler, HttpGetAction, Pod};
use crate::probe::handler::Target;
use crate::probe::http::{Error, HOOK_AGENT, Request};
use crate::runtime::Runtime;

/// Longest run of one hook's command or request. The pod's grace period cuts it shorter.
const LIMIT: Duration = Duration::from_secs(3600);

/// Runs a hook of a running container. The error is text for an event; as upstream, it holds nothing
/// that the container or a server sent, because that may be secret.
pub async fn run(
    shared: &Shared,
    pod: &Pod,
    container: &str,
    id: &str,
    hook: &Handler,
) -> Result<(), String> {
    if let Some(sleep) = &hook.sleep {
        shared.config.clock.sleep(base::time::seconds(sleep.seconds)).await;
        return Ok(());
    }
    shared.provider.hook(shared, pod, container, id, hook).await
}

/// Runs the command or sends the request of a hook.
pub(crate) async fn call(
    shared: &Shared,
    pod: &Pod,
    container: &str,
    id: &str,
    hook: &Handler,
) -> Result<(), String> {
    if let Some(action) = &hook.exec {
        return exec(&*shared.config.runtime, id, &action.command).await;
    }
    let Some(get) = &hook.http_get else {
        return Err("invalid handler: a hook needs exec, httpGet or sleep".to_owned());
    };
    let target = Target::of(shared, pod, container, id).await?;
    let fell_back = tokio::time::timeout(LIMIT, http_get(&target, get)).await;
    if fell_back.map_err(|_| format!("no response within {LIMIT:?}"))?? {
        let message = format!(
            "request to HTTPS lifecycle hook of container {container} got HTTP response, retry with HTTP succeeded"
        );
        shared.event(pod, Warning, "LifecycleHTTPFallback", message);
    }
    Ok(())
}

pub(crate) async fn exec(
    runtime: &dyn Runtime,
    id: &str,
    command: &[String],
) -> Result<(), String> {
    let output = runtime.exec_sync(id, command, LIMIT).await;
    match output.map_err(|error| error.to_string())?.exit_code {
        0 => Ok(()),
        code => Err(format!("command terminated with exit code {code}")),
    }
}

/// Sends the request. Any response is a success, whatever its status, as upstream. True if the server
/// speaks no TLS and was asked again without.
pub(crate) async fn http_get(target: &Target, get: &HttpGetAction) -> Result<bool, String> {
    let request = Request::new(target, get, HOOK_AGENT)?;
    match request.send().await {
        Ok(_) => Ok(false),
        Err(Error::PlainHttp) => {
            let request = request.over_plain_http();
            request.send().await.map(|_| true).map_err(|error| request.explain(&error))
        }
        Err(error) => Err(request.explain(&error)),
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    use super::*;

    #[tokio::test]
    async fn any_response_is_a_success_and_tls_is_given_up_where_there_is_none() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let port = listener.local_addr().expect("an address").port();
        let server = tokio::spawn(async move {
            while let Ok((mut stream, _)) = listener.accept().await {
                let mut request = [0; 1024];
                let _ = stream.read(&mut request).await;
                let _ = stream.write_all(b"HTTP/1.1 404 x\r\ncontent-length: 0\r\n\r\n").await;
            }
        });
        let target = Target {
            dial: crate::runtime::dial_directly,
            container_id: String::new(),
            ip: "127.0.0.1".into(),
            ports: vec![],
        };
        let get = |scheme: &str| -> HttpGetAction {
            let action = serde_json::json!({"port": port, "path": "hook", "scheme": scheme});
            serde_json::from_value(action).expect("an action")
        };
        assert_eq!(http_get(&target, &get("HTTP")).await, Ok(false));
        assert_eq!(http_get(&target, &get("HTTPS")).await, Ok(true));
        server.abort();
        let _ = server.await;
        let refused = http_get(&target, &get("HTTP")).await.expect_err("nobody listens");
        assert!(refused.ends_with("connection refused"), "{refused}");
    }
}
