//! The stop of a process's pods when its host goes down.
//!
//! The process asks systemd for the reason of its stop, so one signal serves a restart and a reboot, also in the
//! units of earlier releases. systemd keeps the unit's mounts and the network until the process has ended.
//!
//! The runtime's records stay, and systemd unmounts what is left. The API server may be down already, and without
//! them a task that has ended would run again after the boot.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use kubelet_lite::NodeHandle;
use tokio::sync::watch;

/// Time for systemd's answer. Without one the pods stay, and their shims end them if the host does go down.
const QUERY_TIMEOUT: Duration = Duration::from_secs(10);

/// The nodes of this process that run containers, by their names.
#[derive(Clone, Default)]
pub struct RealNodes(Arc<watch::Sender<BTreeMap<String, NodeHandle>>>);

impl RealNodes {
    pub fn add(&self, node: NodeHandle) {
        self.0.send_modify(|all| _ = all.insert(node.name.clone(), node));
    }

    /// True if there are such nodes, and the host is going down.
    pub async fn are_shutting_down(&self) -> bool {
        if self.0.borrow().is_empty() {
            return false;
        }
        if crate::isolated::inside::is_inside() {
            return crate::isolated::inside::is_halting();
        }
        let query = tokio::task::spawn_blocking(local::systemd::is_shutting_down);
        matches!(tokio::time::timeout(QUERY_TIMEOUT, query).await, Ok(Ok(true)))
    }

    /// Stops the pods in order, until the next start. The kubelets and the network have to run meanwhile.
    pub async fn halt(&self) {
        let nodes = self.all();
        if !nodes.is_empty() {
            tracing::info!("stopping the pods, with their hooks and grace periods");
            Box::pin(kubelet_lite::shutdown::halt(&nodes)).await;
        }
    }

    fn all(&self) -> Vec<NodeHandle> {
        self.0.borrow().values().cloned().collect()
    }
}
