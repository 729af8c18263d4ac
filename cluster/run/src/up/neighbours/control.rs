//! The task that owns the neighbours.

use tokio::sync::mpsc;

use super::running::Neighbours;
use crate::endpoint::{NodeControl, NodeRequest, Order};
use crate::supervisor::Stage;

impl Neighbours {
    /// Carries out one request at a time until the stage stops, and then stops all neighbours.
    pub fn start_control(mut self, stage: &Stage) -> NodeControl {
        let (control, orders) = NodeControl::channel();
        stage.vital("nodes", |stop| async move {
            stop.run_until_cancelled(self.serve(orders)).await;
            stop.cancelled().await;
            self.shut_down().await;
        });
        control
    }

    async fn serve(&mut self, mut orders: mpsc::Receiver<Order>) {
        while let Some(order) = orders.recv().await {
            let outcome = match &order.request {
                NodeRequest::Add { labels } => self.add(labels.clone()).await,
                NodeRequest::Start { node } => self.start(node).await,
                NodeRequest::Stop { node } => self.stop(node).await,
                NodeRequest::Remove { node } => self.remove(node).await,
                NodeRequest::Pause { .. }
                | NodeRequest::Resume { .. }
                | NodeRequest::Cut { .. }
                | NodeRequest::Heal { .. }
                | NodeRequest::Locate { .. } => Err(anyhow::anyhow!(
                    "this cluster's nodes share the machine's network and files; create one with \
                     `coracle up --isolated` for this command"
                )),
            };
            order.answer(outcome);
        }
    }
}
