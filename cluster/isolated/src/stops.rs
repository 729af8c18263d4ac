//! The pods of further and isolated nodes in a stop.

use std::time::Duration;

use futures::future::join_all;
use run_process::stop::{Grace, Node, Stopper};

use super::fleet::Fleet;
use super::init::Order;

/// Time for a node's init to let its processes go on.
const RESUME_TIMEOUT: Duration = Duration::from_secs(5);

impl Fleet {
    /// The nodes that run, for a stop of them all.
    pub async fn nodes_to_stop(&self) -> Vec<Node> {
        let nodes = join_all(self.running.keys().map(|number| self.node_to_stop(*number))).await;
        nodes.into_iter().flatten().collect()
    }

    /// Ends a node once its pods have had their hooks and grace periods. Idempotent.
    pub(crate) async fn shut_down(&mut self, number: u32, stopper: &Stopper, limit: Option<Grace>) {
        if let Some(node) = self.node_to_stop(number).await {
            let names = vec![self.roster.name(number), number.to_string()];
            stopper.halt_node(node, names, limit).await;
        }
        self.halt(number).await;
    }

    /// Resumes a paused node, whose pods could not stop otherwise.
    async fn node_to_stop(&self, number: u32) -> Option<Node> {
        let node = self.running.get(&number)?;
        if node.is_paused {
            let resume = node.process.order(Order::Resume);
            tokio::time::timeout(RESUME_TIMEOUT, resume).await.ok()?.ok()?;
        }
        let directory = self.roster.kubelet(&self.plan.data_dir, number);
        Some(Node::Separate { name: self.roster.name(number), directory })
    }
}
