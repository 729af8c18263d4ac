//! The tunnels that nodes have opened to this server, by which it reaches kubelets behind NAT.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use http_client::reverse::ReverseTunnel;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_util::sync::CancellationToken;

/// A node may know a server by several addresses, and may have left tunnels behind that are not seen to be dead yet.
const MAX_PER_NODE: usize = 4;

type ByNode = HashMap<String, Vec<(ReverseTunnel, CancellationToken)>>;

#[derive(Clone, Default)]
pub struct Tunnels(Arc<Mutex<ByNode>>);

impl Tunnels {
    /// Keeps the tunnel of an authenticated node until it breaks, or `until` completes.
    pub async fn hold<T>(&self, node: &str, stream: T, until: impl Future)
    where
        T: AsyncRead + AsyncWrite + Send + Unpin + 'static,
    {
        let Ok((tunnel, carrying)) = ReverseTunnel::accept(stream).await else { return };
        let end = CancellationToken::new();
        {
            let mut all = self.lock();
            let own = all.entry(node.to_owned()).or_default();
            own.insert(0, (tunnel, end.clone()));
            own.drain(own.len().min(MAX_PER_NODE)..).for_each(|(_, oldest)| oldest.cancel());
        }
        tokio::select! {
            _ = end.run_until_cancelled(carrying) => {}
            _ = until => {}
        }
        end.cancel();
        let mut all = self.lock();
        let mut own = all.remove(node).unwrap_or_default();
        own.retain(|(_, end)| !end.is_cancelled());
        all.extend((!own.is_empty()).then(|| (node.to_owned(), own)));
    }

    /// The newest first.
    pub fn of(&self, node: &str) -> Vec<ReverseTunnel> {
        self.lock().get(node).into_iter().flatten().map(|(tunnel, _)| tunnel.clone()).collect()
    }

    fn lock(&self) -> MutexGuard<'_, ByNode> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
