//! The queue from `coracle node` to the task that owns the nodes, which takes one request at a time.

use tokio::sync::{mpsc, oneshot};

use super::NodeRequest;
use crate::control::Refusal;
use crate::stop::{Grace, Stopper};

pub struct Order {
    pub request: NodeRequest,
    pub stopper: Stopper,
    reply: oneshot::Sender<anyhow::Result<String>>,
}

impl Order {
    pub fn answer(self, outcome: anyhow::Result<String>) {
        if let (Ok(line), false) = (&outcome, matches!(self.request, NodeRequest::Locate { .. })) {
            tracing::info!("{line}");
        }
        if let Err(Err(error)) = self.reply.send(outcome) {
            tracing::warn!("a request of `coracle node` has failed: {error:#}");
        }
    }
}

#[derive(Clone)]
pub struct NodeControl(mpsc::Sender<Order>);

impl NodeControl {
    pub fn channel() -> (Self, mpsc::Receiver<Order>) {
        let (sender, orders) = mpsc::channel(1);
        (Self(sender), orders)
    }

    /// Returns the line for the user. A change that has begun is finished even if its client leaves.
    pub async fn change(self, request: NodeRequest, stopper: Stopper) -> Result<String, Refusal> {
        // In the queue it would wait for the very stop that it is to hurry.
        if let NodeRequest::Stop { node, limit } | NodeRequest::Remove { node, limit } = &request
            && *limit == Some(Grace::NONE)
        {
            stopper.hurry_node(node);
        }
        let stopping = || Refusal::conflict("the cluster is stopping");
        let (reply, outcome) = oneshot::channel();
        self.0.send(Order { request, stopper, reply }).await.map_err(|_| stopping())?;
        Ok(outcome.await.map_err(|_| stopping())??)
    }
}
