//! Start of the controller manager: each controller in its own task.

use base::task::{BoxFuture, spawn_in};
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use tracing::Instrument;

use crate::config::Config;
use crate::context::{Context, reader};
use crate::controllers::CONTROLLERS;
use crate::kit::Caches;
use crate::metrics::SERIES;

/// Runs all controllers until `cancel` is cancelled, and returns when every task has ended. Pending
/// requests are dropped at their next await; this is safe because controllers reconcile from state.
/// Nothing outlives a call, so it may be repeated.
///
/// # Panics
///
/// If a controller's task panics or ends unasked: a control plane without one of its controllers must
/// not look healthy. A panic in a reconcile only fails that attempt.
pub fn run(config: Config, cancel: CancellationToken) -> BoxFuture<'static, ()> {
    Box::pin(run_controllers(config, cancel))
}

async fn run_controllers(config: Config, cancel: CancellationToken) {
    // If this future ends in any way, a drop included, the caches and recorders end too.
    let cancel = cancel.child_token();
    let (caches, _guard) = Caches::new((config.connector)(reader()), cancel.clone());
    let context = Context {
        caches,
        connector: config.connector.clone(),
        clock: config.clock.clone(),
        started: tokio::time::Instant::now(),
        timings: config.timings,
        cancel: cancel.clone(),
    };
    let mut tasks = JoinSet::new();
    for (name, start) in CONTROLLERS.iter().filter(|(name, _)| !config.disabled.contains(name)) {
        let Some(controller) = start(context.clone(), &config) else { continue };
        let controller = SERIES.scope(config.metrics.as_ref().map(|all| all.of(name)), controller);
        let cancel = cancel.clone();
        let task = async move {
            cancel.run_until_cancelled(controller).await;
            assert!(cancel.is_cancelled(), "the controller {name} has ended unasked");
        };
        spawn_in(&mut tasks, task.instrument(tracing::info_span!("controller", name)));
    }
    while let Some(ended) = tasks.join_next().await {
        if let Err(error) = ended
            && error.is_panic()
        {
            std::panic::resume_unwind(error.into_panic());
        }
    }
    cancel.cancelled().await;
}
