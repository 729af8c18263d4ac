//! The blocking client with which commands call the controls.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, bail};
use http::Method;
use local::kubernetes::{Api, Refused};
use run_process::control::PREFIX;
use serde::Serialize;
use serde::de::DeserializeOwned;

/// Controls that wait have limits of their own.
const TIMEOUT: Duration = Duration::from_secs(24 * 3600);

/// Paths are those below [`PREFIX`], with their query: `/rules`. It has its own runtime, so it must not be used or
/// dropped in an async task.
pub struct ControlClient {
    api: Api,
    kubeconfig: PathBuf,
}

impl ControlClient {
    pub fn open(kubeconfig: &Path) -> anyhow::Result<Self> {
        let api = Api::open(kubeconfig)?.with_timeout(TIMEOUT);
        Ok(Self { api, kubeconfig: kubeconfig.to_owned() })
    }

    pub fn get<T: DeserializeOwned>(&self, path: &str) -> anyhow::Result<T> {
        decode(&self.send(Method::GET, path, Vec::new())?)
    }

    pub fn post<T: DeserializeOwned>(
        &self,
        path: &str,
        body: &impl Serialize,
    ) -> anyhow::Result<T> {
        decode(&self.send(Method::POST, path, serde_json::to_vec(body)?)?)
    }

    pub fn delete(&self, path: &str) -> anyhow::Result<()> {
        self.send(Method::DELETE, path, Vec::new()).map(drop)
    }

    /// The text of the answer. The error of a refusal is a [`Refused`].
    pub fn send(&self, method: Method, path: &str, body: Vec<u8>) -> anyhow::Result<String> {
        let request = http::Request::builder().method(method).uri(format!("{PREFIX}{path}"));
        let request = request.header(http::header::CONTENT_TYPE, "application/json").body(body)?;
        let kubeconfig = self.kubeconfig.display();
        match self.api.exchange(request) {
            Ok(text) => Ok(text),
            Err(error) if !error.is::<Refused>() => {
                Err(error.context(format!("cannot reach the cluster of {kubeconfig}")))
            }
            Err(error) if is_unserved(&error) && self.is_other_server() => bail!(
                "the server of {kubeconfig} is not a test cluster; start one with `coracle run` or \
                 `coracle test-cluster`, or set CORACLE_ENVTEST for envtest"
            ),
            Err(error) => Err(error),
        }
    }

    fn is_other_server(&self) -> bool {
        self.api.get_text(PREFIX).is_err_and(|error| is_unserved(&error))
    }
}

fn is_unserved(error: &anyhow::Error) -> bool {
    error.downcast_ref::<Refused>().is_some_and(|refused| matches!(refused.code, 404 | 405))
}

/// An empty answer reads as `()`.
fn decode<T: DeserializeOwned>(text: &str) -> anyhow::Result<T> {
    serde_json::from_slice(if text.is_empty() { b"null" } else { text.as_bytes() })
        .context("cannot read the cluster's response; use the binary that started it")
}
