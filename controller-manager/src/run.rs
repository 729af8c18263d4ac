//! Start of the controller manager: the caches, then each controller in its own task.

use objects::Identity;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use crate::config::Config;
use crate::context::{Caches, Context};
use crate::controllers::CONTROLLERS;
use crate::metrics::SERIES;

/// Identity that fills the shared caches, as for upstream's informers.
pub(crate) fn reader() -> Identity {
    Identity::new("system:kube-controller-manager", &["system:authenticated"])
}

/// Runs all controllers until `cancel` is cancelled, and returns when every task has ended. Pending
/// requests are dropped at their next await; this is safe because controllers reconcile from state.
///
/// # Panics
///
/// If a controller panics: a control plane without one of its controllers must not look healthy.
pub async fn run(config: Config, cancel: CancellationToken) {
    // If this future ends in any way, a drop included, the caches and recorders end too.
    let cancel = cancel.child_token();
    let _guard = cancel.clone().drop_guard();
    let context = Context {
        caches: Caches::start(&(config.connector)(reader()), &cancel),
        connector: config.connector.clone(),
        clock: config.clock.clone(),
        timings: config.timings,
        cancel: cancel.clone(),
    };
    let mut tasks = JoinSet::new();
    for (name, start) in CONTROLLERS {
        if !config.disabled.contains(name)
            && let Some(controller) = start(context.clone(), &config)
        {
            let controller =
                SERIES.scope(config.metrics.as_ref().map(|all| all.of(name)), controller);
            tasks.spawn(cancel.clone().run_until_cancelled_owned(controller));
        }
    }
    while let Some(ended) = tasks.join_next().await {
        if let Err(error) = ended
            && error.is_panic()
        {
            std::panic::resume_unwind(error.into_panic());
        }
    }
}
