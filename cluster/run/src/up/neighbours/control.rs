//! The task that owns the neighbours, and its handle.

use tokio::sync::{mpsc, oneshot};

use super::running::Neighbours;
use crate::control::Refusal;
use crate::endpoint::NodeRequest;
use crate::supervisor::Stage;

type Order = (NodeRequest, oneshot::Sender<anyhow::Result<String>>);

#[derive(Clone)]
pub struct NodeControl(mpsc::Sender<Order>);

impl NodeControl {
    /// Carries out one request at a time until the stage stops, and then stops all neighbours.
    pub(in crate::up) fn start(stage: &Stage, mut neighbours: Neighbours) -> Self {
        let (sender, orders) = mpsc::channel(1);
        stage.vital("nodes", |stop| async move {
            stop.run_until_cancelled(serve(orders, &mut neighbours)).await;
            stop.cancelled().await;
            neighbours.shut_down().await;
        });
        Self(sender)
    }

    /// Returns the line for the user. A change that has begun is finished even if its client leaves.
    pub async fn change(self, request: NodeRequest) -> Result<String, Refusal> {
        let stopping = || Refusal::conflict("the cluster is stopping");
        let (reply, outcome) = oneshot::channel();
        self.0.send((request, reply)).await.map_err(|_| stopping())?;
        Ok(outcome.await.map_err(|_| stopping())??)
    }
}

async fn serve(mut orders: mpsc::Receiver<Order>, neighbours: &mut Neighbours) {
    while let Some((request, reply)) = orders.recv().await {
        let outcome = match request {
            NodeRequest::Add { labels } => neighbours.add(labels).await,
            NodeRequest::Start { node } => neighbours.start(&node).await,
            NodeRequest::Stop { node } => neighbours.stop(&node).await,
            NodeRequest::Remove { node } => neighbours.remove(&node).await,
        };
        if let Err(Err(error)) = reply.send(outcome.inspect(|line| tracing::info!("{line}"))) {
            tracing::warn!("a request of `coracle node` has failed: {error:#}");
        }
    }
}
