//! Start of the controller manager: the caches, then each controller in its own task.

use api::Identity;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use crate::config::Config;
use crate::context::{Caches, Context};
use crate::{
    bootstrap_token, certificates, deployment, endpoints, garbage_collector, namespace,
    node_lifecycle, pod_gc, replicaset, root_ca, service_account, storage_protection,
};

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
        connector: config.connector,
        clock: config.clock,
        timings: config.timings,
        cancel: cancel.clone(),
    };
    let mut tasks = JoinSet::new();
    let mut start = |controller: futures::future::BoxFuture<'static, ()>| {
        let cancel = cancel.clone();
        tasks.spawn(async move {
            cancel.run_until_cancelled(controller).await;
        });
    };
    let caches = &context.caches;
    start(Box::pin(service_account::run(context.clone())));
    start(Box::pin(crate::token_secret::run(context.clone(), reader(), config.root_ca.clone())));
    if let Some(pem) = config.root_ca {
        start(Box::pin(root_ca::run(context.clone(), pem)));
    }
    start(Box::pin(certificates::run_approver(context.clone())));
    if let Some(signing) = config.signing {
        start(Box::pin(certificates::run_signer(context.clone(), signing)));
    }
    start(Box::pin(certificates::run_cleaner(context.clone())));
    start(Box::pin(crate::role_aggregation::run(context.clone())));
    start(Box::pin(bootstrap_token::run(context.clone())));
    start(Box::pin(endpoints::run_subsets(context.clone())));
    start(Box::pin(endpoints::run_slices(context.clone())));
    start(Box::pin(garbage_collector::run(context.clone())));
    start(Box::pin(namespace::run(context.clone())));
    start(Box::pin(pod_gc::run(context.clone())));
    start(Box::pin(crate::resource_quota::run(context.clone())));
    start(Box::pin(crate::disruption::run(context.clone())));
    start(Box::pin(crate::disruption::run_stale_conditions(context.clone())));
    start(Box::pin(crate::policy_status::run(context.clone())));
    start(Box::pin(crate::service_cidr::run(context.clone())));
    start(Box::pin(storage_protection::run(context.clone())));
    start(Box::pin(crate::node_ipam::run(context.clone(), config.cluster_cidr.subscribe())));
    start(Box::pin(node_lifecycle::run_monitor(context.clone())));
    start(Box::pin(node_lifecycle::run_eviction(context.clone())));
    start(Box::pin(deployment::run(context.clone())));
    start(Box::pin(crate::job::run(context.clone())));
    start(Box::pin(crate::job::run_ttl(context.clone())));
    start(Box::pin(crate::cron_job::run(context.clone())));
    start(Box::pin(crate::stateful_set::run(context.clone())));
    start(Box::pin(crate::daemon_set::run(context.clone())));
    start(Box::pin(crate::autoscaler::run(context.clone())));
    start(Box::pin(endpoints::run_mirror(context.clone())));
    start(Box::pin(crate::volume::run_binder(context.clone())));
    start(Box::pin(crate::volume::run_ephemeral(context.clone())));
    if let Some(local) = config.local_volumes {
        start(Box::pin(crate::volume::run_local(context.clone(), local)));
    }
    start(Box::pin(replicaset::run(context.clone(), caches.replica_sets.clone())));
    start(Box::pin(replicaset::run(context.clone(), caches.replication_controllers.clone())));
    while let Some(ended) = tasks.join_next().await {
        if let Err(error) = ended
            && error.is_panic()
        {
            std::panic::resume_unwind(error.into_panic());
        }
    }
}
