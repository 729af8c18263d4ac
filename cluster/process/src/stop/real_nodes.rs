//! The kubelets of this process, as a stop sees them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use kubelet_lite::NodeHandle;
use kubelet_lite::shutdown::Halt;
use tokio::sync::watch;

use crate::stop::Node;

/// Time for systemd's answer. Without one the pods stay, and their shims end them if the host does go down.
const QUERY_TIMEOUT: Duration = Duration::from_secs(10);

/// The nodes of this process that run containers, by their names.
#[derive(Clone, Default)]
pub struct RealNodes(Arc<watch::Sender<BTreeMap<String, Arc<Halt>>>>);

impl RealNodes {
    pub fn add(&self, node: NodeHandle) {
        let halt = Arc::new(Halt::new(node.runtime, node.layout, node.pods));
        self.0.send_modify(|all| _ = all.insert(node.name, halt));
    }

    pub fn get(&self, name: &str) -> Option<Node> {
        self.0.borrow().get(name).cloned().map(Node::Own)
    }

    pub fn all(&self) -> Vec<Node> {
        self.0.borrow().values().cloned().map(Node::Own).collect()
    }

    /// True if there are such nodes, and the host is going down.
    ///
    /// The process asks systemd for the reason of its stop, so one signal serves a restart and a reboot, also in the
    /// units of earlier releases. systemd keeps the unit's mounts and the network until the process has ended.
    pub async fn are_shutting_down(&self) -> bool {
        if self.0.borrow().is_empty() {
            return false;
        }
        let query = base::task::spawn_blocking(local::systemd::is_shutting_down);
        matches!(tokio::time::timeout(QUERY_TIMEOUT, query).await, Ok(Ok(true)))
    }

    /// Kills what still runs, and removes the runtimes' records. The kubelets have stopped.
    pub async fn remove_pods(&self) {
        let all = self.0.borrow().clone();
        for halt in all.values() {
            if let Err(error) = halt.runtime.shutdown().await {
                tracing::error!(%error, "cannot stop all pods");
            }
        }
    }
}
