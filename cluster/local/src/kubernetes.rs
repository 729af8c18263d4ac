//! Blocking calls of the Kubernetes API, with the credentials of a data directory or of a user.

use std::path::Path;
use std::time::Duration;

use anyhow::Context;
use client::https::Kubeconfig;
use serde_json::{Value, json};

use crate::login::{Login, Selection};
use crate::{data_dir, wait};

const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

/// An answer with the code of an error.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub struct Refused {
    pub code: u16,
    pub message: String,
}

/// True if the API has answered with 404.
pub fn is_not_found(error: &anyhow::Error) -> bool {
    error.downcast_ref::<Refused>().is_some_and(|refused| refused.code == 404)
}

pub struct Api {
    client: kube::Client,
    runtime: wait::Runtime,
    timeout: Duration,
}

impl Api {
    pub fn of_server(path: &Path) -> anyhow::Result<Self> {
        Self::of_component(&path.join(data_dir::KUBECONFIG))
    }

    pub fn of_agent(path: &Path) -> anyhow::Result<Self> {
        Self::of_component(&path.join(data_dir::AGENT_KUBECONFIG))
    }

    /// With any kubeconfig that kubectl takes.
    pub fn open(kubeconfig: &Path) -> anyhow::Result<Self> {
        let selection = Selection::from_file(kubeconfig)?;
        Self::with_login(&selection, selection.log_in(None)?)
    }

    pub fn with_login(selection: &Selection, login: Login) -> anyhow::Result<Self> {
        let runtime = wait::runtime()?;
        let client = runtime.block_on(async { selection.client(login) });
        Ok(Self { client, runtime, timeout: REQUEST_TIMEOUT })
    }

    fn of_component(kubeconfig: &Path) -> anyhow::Result<Self> {
        let (runtime, kubeconfig) = (wait::runtime()?, Kubeconfig::read(kubeconfig)?);
        let client = runtime.block_on(async { kubeconfig.client("coracle") })?;
        Ok(Self { client, runtime, timeout: REQUEST_TIMEOUT })
    }

    /// Sets the time limit of each request.
    pub fn with_timeout(self, timeout: Duration) -> Self {
        Self { timeout, ..self }
    }

    pub fn get(&self, path: &str) -> anyhow::Result<Value> {
        self.send(http::Request::get(path).body(Vec::new())?)
    }

    pub fn post(&self, path: &str, object: &Value) -> anyhow::Result<Value> {
        let request = http::Request::post(path).header("content-type", "application/json");
        self.send(request.body(object.to_string().into())?)
    }

    pub fn patch(&self, path: &str, change: &Value) -> anyhow::Result<Value> {
        let kind = "application/merge-patch+json";
        let request = http::Request::patch(path).header("content-type", kind);
        self.send(request.body(change.to_string().into())?)
    }

    pub fn delete(&self, path: &str) -> anyhow::Result<Value> {
        self.send(http::Request::delete(path).body(Vec::new())?)
    }

    /// An answer that is no JSON, such as a log.
    pub fn get_text(&self, path: &str) -> anyhow::Result<String> {
        self.exchange(http::Request::get(path).body(Vec::new())?)
    }

    fn send(&self, request: http::Request<Vec<u8>>) -> anyhow::Result<Value> {
        Ok(serde_json::from_str(&self.exchange(request)?)?)
    }

    pub fn exchange(&self, request: http::Request<Vec<u8>>) -> anyhow::Result<String> {
        let answer = self.runtime.block_on(async {
            tokio::time::timeout(self.timeout, self.client.request_text(request)).await
        });
        match answer.context("the API does not answer")? {
            Err(kube::Error::Api(status)) => {
                Err(Refused { code: status.code, message: status.message }.into())
            }
            other => Ok(other?),
        }
    }

    /// The name of an agent's node.
    pub fn own_node(&self) -> anyhow::Result<String> {
        let review = json!({"apiVersion": "authentication.k8s.io/v1", "kind": "SelfSubjectReview"});
        let review = self.post("/apis/authentication.k8s.io/v1/selfsubjectreviews", &review)?;
        let user = text(&review, "/status/userInfo/username");
        Ok(user.strip_prefix("system:node:").context("the agent is not a node")?.to_owned())
    }

    /// The last renewal of an agent's Lease.
    pub fn heartbeat(&self) -> anyhow::Result<String> {
        let leases = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases";
        let lease = self.get(&format!("{leases}/{}", self.own_node()?))?;
        Ok(text(&lease, "/spec/renewTime").to_owned())
    }
}

/// The string at a JSON pointer; empty if there is none.
pub fn text<'a>(object: &'a Value, pointer: &str) -> &'a str {
    object.pointer(pointer).and_then(Value::as_str).unwrap_or_default()
}

/// The elements of an array; none if it is missing.
pub fn elements(array: &Value) -> &[Value] {
    array.as_array().map_or(&[], Vec::as_slice)
}
