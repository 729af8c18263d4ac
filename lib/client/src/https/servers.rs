//! Failover between the servers of a cluster.
//!
//! A `coracle server` lists all servers in a header of its answers. A new connection goes to the first
//! that completes a handshake, the configured one first. Requests are never sent twice.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll};
use std::time::Duration;

use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt};
use http::{HeaderName, Uri};
use http_client::Connector;
use tower::{BoxError, Service, ServiceExt};

/// In a request, asks for the list. In an answer, has `host:port` of each server, separated by commas.
pub const SERVERS_HEADER: HeaderName = HeaderName::from_static("coracle-servers");
/// Head start of an attempt to connect over the next one, as in RFC 8305.
const HEAD_START: Duration = Duration::from_millis(250);
const MAX_SERVERS: usize = 16;

/// The servers that a client has learnt of.
pub(super) struct Servers {
    /// The configured URL. The file names it, so that a list never applies to another cluster.
    configured: String,
    file: Option<PathBuf>,
    list: Mutex<String>,
}

impl Servers {
    /// With a kubeconfig, the list outlasts the process in `<kubeconfig>.servers`.
    pub fn open(configured: &str, kubeconfig: Option<&Path>) -> Self {
        let file = kubeconfig.map(|path| base::file::with_ending(path, "servers"));
        let text = file.as_ref().and_then(|file| std::fs::read_to_string(file).ok());
        let kept =
            text.as_deref().and_then(|text| text.strip_prefix(configured)?.strip_prefix('\n'));
        let list = Mutex::new(kept.unwrap_or_default().trim().to_owned());
        Self { configured: configured.to_owned(), file, list }
    }

    pub fn is_empty(&self) -> bool {
        self.list().is_empty()
    }

    /// `host:port` of each.
    pub fn all(&self) -> Vec<String> {
        self.list().split_terminator(',').take(MAX_SERVERS).map(str::to_owned).collect()
    }

    pub fn learn(&self, told: &str) {
        let mut list = self.list();
        if told.is_empty() || *list == told {
            return;
        }
        told.clone_into(&mut list);
        if let Some(file) = &self.file
            && let Err(error) =
                certs::write_public(file, format!("{}\n{told}\n", self.configured).as_bytes())
        {
            tracing::warn!(%error, "after a restart, only the kubeconfig's own server is known");
        }
    }

    fn list(&self) -> MutexGuard<'_, String> {
        self.list.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The others come in random order, so that the clients of a lost server spread.
    fn candidates(&self, first: Uri) -> Vec<Uri> {
        let parse = |server| format!("https://{server}").parse::<Uri>().ok();
        let list = self.list().clone();
        let mut all: Vec<Uri> = list.split(',').take(MAX_SERVERS).filter_map(parse).collect();
        all.retain(|other| other.authority() != first.authority());
        rand::seq::SliceRandom::shuffle(&mut all[..], &mut rand::rng());
        all.insert(0, first);
        all
    }
}

/// Connects to any server. Each is verified under its own address.
#[derive(Clone)]
pub(super) struct AnyServer {
    pub direct: Connector,
    pub servers: Arc<Servers>,
}

impl Service<Uri> for AnyServer {
    type Response = <Connector as Service<Uri>>::Response;
    type Error = BoxError;
    type Future = BoxFuture<'static, Result<Self::Response, BoxError>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), BoxError>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, configured: Uri) -> Self::Future {
        let mut waiting = self.servers.candidates(configured).into_iter();
        let direct = self.direct.clone();
        async move {
            let (mut attempts, mut failure) = (FuturesUnordered::new(), None);
            loop {
                attempts.extend(waiting.next().map(|server| direct.clone().oneshot(server)));
                match tokio::time::timeout(HEAD_START, attempts.next()).await {
                    Ok(Some(Ok(stream))) => return Ok(stream),
                    Ok(Some(Err(error))) => failure = failure.or(Some(error.into())),
                    Ok(None) => return Err(failure.expect("the configured server was tried")),
                    Err(_) => {}
                }
            }
        }
        .boxed()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_configured_server_comes_first_and_once() {
        let servers = Servers::open("https://a:1", None);
        let first = Uri::from_static("https://a:1");
        assert_eq!(servers.candidates(first.clone()), ["https://a:1/"]);
        servers.learn("b:1,a:1,no server");
        servers.learn("");
        assert_eq!(servers.candidates(first), ["https://a:1/", "https://b:1/"]);
    }

    #[test]
    fn servers_past_the_limit_are_no_candidates() {
        let servers = Servers::open("https://a:1", None);
        servers.learn(&(1..=17).map(|port| format!("b:{port}")).collect::<Vec<_>>().join(","));
        let all = servers.candidates(Uri::from_static("https://a:1"));
        let mut ports: Vec<u16> = all[1..].iter().filter_map(Uri::port_u16).collect();
        ports.sort_unstable();
        assert_eq!(ports, Vec::from_iter(1..=16_u16));
    }
}
