//! A blocking client of the API, which waits for a server that is not there yet.

use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, anyhow};
use axum::http::Request;
use certs::ServerTrust;
use client::https::Kubeconfig;
use objects::fields::text;
use serde_json::Value;
use tokio::runtime::{Builder, Runtime};

const RETRY_PAUSE: Duration = Duration::from_millis(500);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(20);

pub struct Cluster {
    client: kube::Client,
    runtime: Runtime,
    /// Time after which a failed request is not repeated.
    timeout: Duration,
}

impl Cluster {
    pub fn of_file(kubeconfig: &Path, timeout: Duration) -> anyhow::Result<Self> {
        Self::of(&Kubeconfig::read(kubeconfig)?, timeout)
    }

    pub fn of(kubeconfig: &Kubeconfig, timeout: Duration) -> anyhow::Result<Self> {
        Self::new(timeout, || Ok(kubeconfig.client("kubeadm")?))
    }

    pub fn at(
        server: &str,
        trust: ServerTrust,
        token: Option<&str>,
        timeout: Duration,
    ) -> anyhow::Result<Self> {
        Self::with(server, (trust, None), token, timeout)
    }

    /// It repeats no request.
    pub fn by_certificate(
        server: &str,
        authorities: &str,
        pair: Option<&certs::Pair>,
    ) -> anyhow::Result<Self> {
        Self::with(server, (ServerTrust::Pem(authorities), pair), None, Duration::ZERO)
    }

    fn with(
        server: &str,
        (trust, pair): (ServerTrust, Option<&certs::Pair>),
        token: Option<&str>,
        timeout: Duration,
    ) -> anyhow::Result<Self> {
        let tls = Arc::new(certs::client_config_trusting(trust, pair)?);
        Self::new(timeout, || {
            client::https::client(server, tls.into(), token, "kubeadm").map_err(anyhow::Error::msg)
        })
    }

    fn new(
        timeout: Duration,
        connect: impl FnOnce() -> anyhow::Result<kube::Client>,
    ) -> anyhow::Result<Self> {
        let runtime = Builder::new_current_thread().enable_all().build()?;
        let _context = runtime.enter();
        Ok(Self { client: connect()?, runtime, timeout })
    }

    pub fn get(&self, path: &str) -> anyhow::Result<Value> {
        self.send("GET", path, "json", "")
    }

    pub fn patch(&self, path: &str, patch: &Value) -> anyhow::Result<Value> {
        self.send("PATCH", path, "merge-patch+json", &patch.to_string())
    }

    /// Server-side apply of an object whose plural is regular.
    pub fn apply(&self, object: &Value) -> anyhow::Result<Value> {
        let [version, kind, namespace, name] =
            ["apiVersion", "kind", "metadata.namespace", "metadata.name"]
                .map(|path| text(object, path));
        let root = if version == "v1" { "api" } else { "apis" };
        let scope =
            if namespace.is_empty() { String::new() } else { format!("/namespaces/{namespace}") };
        let path = format!(
            "/{root}/{version}{scope}/{}s/{name}?fieldManager=kubeadm&force=true",
            kind.to_lowercase()
        );
        self.send("PATCH", &path, "apply-patch+yaml", &object.to_string())
    }

    pub fn apply_all(&self, objects: &[Value]) -> anyhow::Result<()> {
        objects.iter().try_for_each(|object| self.apply(object).map(drop))
    }

    /// A document in a ConfigMap of kube-system.
    pub fn document(&self, name: &str, key: &str) -> anyhow::Result<Value> {
        let map = self.get(&format!("/api/v1/namespaces/kube-system/configmaps/{name}"));
        let map = map.context("cannot read what `init phase upload-config` publishes")?;
        let documents = super::config::documents(text(&map["data"], key));
        Ok(documents.with_context(|| format!("the ConfigMap {name}"))?.swap_remove(0))
    }

    fn send(&self, method: &str, path: &str, format: &str, body: &str) -> anyhow::Result<Value> {
        let (started, mut told) = (Instant::now(), String::new());
        loop {
            let request = Request::builder()
                .method(method)
                .uri(path)
                .header("content-type", format!("application/{format}"));
            match base::task::block_on(&self.runtime, self.attempt(request.body(body.into())?)) {
                Err(error)
                    if matches!(code(&error), None | Some(429 | 500..))
                        && started.elapsed() < self.timeout =>
                {
                    if told != error.to_string() {
                        told = error.to_string();
                        eprintln!("waiting up to {:?} for the API: {told}", self.timeout);
                    }
                    std::thread::sleep(RETRY_PAUSE);
                }
                outcome => return outcome,
            }
        }
    }

    async fn attempt(&self, request: Request<Vec<u8>>) -> anyhow::Result<Value> {
        let answer = tokio::time::timeout(REQUEST_TIMEOUT, self.client.request_text(request)).await;
        match answer.context("the server does not answer")? {
            Ok(body) => Ok(serde_json::from_str(&body)?),
            Err(kube::Error::Api(status)) => {
                Err(Refusal { code: status.code, message: status.message }.into())
            }
            Err(error) => Err(anyhow!("{}", anyhow::Error::from(error).root_cause())),
        }
    }
}

#[derive(Debug, thiserror::Error)]
#[error("{message}")]
struct Refusal {
    code: u16,
    message: String,
}

/// The HTTP status of a refused request.
pub fn code(error: &anyhow::Error) -> Option<u16> {
    error.downcast_ref::<Refusal>().map(|refusal| refusal.code)
}
