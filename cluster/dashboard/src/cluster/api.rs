//! Requests to whichever server is in use.

use std::sync::Arc;
use std::time::Duration;

use diagnosis::read::{Error, JSON, Source};
use http::Method;
use local::login::Login;
use serde::de::DeserializeOwned;
use serde_json::Value;
use tokio::runtime::Handle;
use tokio::sync::watch;

use super::server::{Answer, Server, failed, within};

const TIMEOUT: Duration = Duration::from_secs(30);
/// For the facts of a diagnosis, which are read one after the other.
const SOURCE_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Clone)]
pub struct Api {
    /// For blocking callers. The wait after an undo has threads of its own, which know no runtime.
    runtime: Handle,
    server: watch::Sender<Arc<Server>>,
    /// The URLs of all servers, as the cluster has last listed them.
    pub(super) listed: watch::Sender<Vec<String>>,
    pub(super) is_live: watch::Sender<bool>,
}

impl Api {
    pub fn new(login: Login, runtime: Handle) -> Self {
        let server = Arc::new(Server::new(login.url.clone(), login));
        Self {
            runtime,
            server: watch::Sender::new(server),
            listed: watch::Sender::default(),
            is_live: watch::Sender::new(false),
        }
    }

    pub fn server(&self) -> Arc<Server> {
        self.server.borrow().clone()
    }

    pub fn is_live(&self) -> bool {
        *self.is_live.borrow()
    }

    /// Waits while the connection is lost.
    pub async fn live(&self) {
        self.is_live.subscribe().wait_for(|is_live| *is_live).await.expect("self has the sender");
    }

    pub(super) fn switch_to(&self, server: Arc<Server>) {
        let former = self.server.send_replace(server.clone());
        if !Arc::ptr_eq(&former, &server) {
            former.retired.cancel();
        }
    }

    /// Only the head of the response has a time limit.
    pub async fn stream(&self, path: &str, accept: &str) -> Result<Answer, Error> {
        within(TIMEOUT, self.server().send(Method::GET, path, accept, Vec::new())).await
    }

    pub async fn text(&self, path: &str, accept: &str) -> Result<String, Error> {
        let bytes = within(TIMEOUT, self.stream(path, accept).await?.bytes()).await?;
        Ok(String::from_utf8(bytes)
            .unwrap_or_else(|error| String::from_utf8_lossy(error.as_bytes()).into_owned()))
    }

    pub async fn get(&self, path: &str) -> Result<Value, Error> {
        self.get_as(path, JSON).await
    }

    pub async fn get_as<T: DeserializeOwned + Send + 'static>(
        &self,
        path: &str,
        accept: &str,
    ) -> Result<T, Error> {
        let text = self.text(path, accept).await?;
        let parsed = base::task::spawn_blocking(move || serde_json::from_str::<T>(&text));
        parsed.await.map_err(failed)?.map_err(failed)
    }

    pub async fn exchange(
        &self,
        method: Method,
        path: &str,
        body: Vec<u8>,
        limit: Duration,
    ) -> Result<Vec<u8>, Error> {
        let server = self.server();
        within(limit, async { server.send(method, path, JSON, body).await?.bytes().await }).await
    }
}

/// For threads that may block.
impl Source for Api {
    fn fetch(&self, path: &str, accept: &str) -> Result<String, Error> {
        self.runtime.block_on(within(SOURCE_TIMEOUT, self.text(path, accept)))
    }
}

/// For threads that may block.
impl history::Transport for Api {
    fn send(
        &self,
        method: &Method,
        path: &str,
        body: Vec<u8>,
        limit: Duration,
    ) -> Result<Vec<u8>, history::Error> {
        let answer = self.runtime.block_on(self.exchange(method.clone(), path, body, limit));
        answer.map_err(|error| match error {
            Error::Refused { code, message } => history::Error::refused(code, &message),
            Error::Failed(error) => history::Error::Failed(error),
        })
    }
}
