//! Work that one server does at a time.

use std::time::Duration;

use client::leader::{Candidate, Config};
use futures::future::BoxFuture;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

/// Shorter than upstream's 15, 10 and 2 s, and still longer than an election of the store.
const LEASE_DURATION: Duration = Duration::from_secs(8);
const RENEW_DEADLINE: Duration = Duration::from_secs(6);
const RETRY_PERIOD: Duration = Duration::from_secs(1);

/// Starts the work anew; it ends when its token is cancelled.
pub type Work = Box<dyn Fn(CancellationToken) -> BoxFuture<'static, ()> + Send + Sync>;

/// Runs `work` whenever this server holds the Lease `name` in kube-system, until `stop`.
pub async fn lead(client: kube::Client, name: &str, work: Work, stop: CancellationToken) {
    let config = Config {
        namespace: "kube-system".to_owned(),
        name: name.to_owned(),
        // Unique by the roster, and the same after a restart, which then need not wait for its own Lease.
        identity: format!("{}_coracle", crate::up::host_name()),
        lease_duration: LEASE_DURATION,
        renew_deadline: RENEW_DEADLINE,
        retry_period: RETRY_PERIOD,
    };
    let mut candidate = Candidate::new(client, config);
    while stop.run_until_cancelled(candidate.acquire()).await.is_some() {
        tracing::info!("leading as {name}");
        work_until(&work, candidate.hold(), &stop).await;
        if stop.is_cancelled() {
            return candidate.release().await;
        }
        tracing::warn!("lost the Lease {name}; standing by");
    }
}

/// Runs `work` whenever `state` satisfies `is_due`, until `stop`.
pub async fn whenever<T>(
    mut state: watch::Receiver<T>,
    is_due: fn(&T) -> bool,
    work: Work,
    stop: CancellationToken,
) {
    while stop.run_until_cancelled(async { state.wait_for(is_due).await.is_ok() }).await
        == Some(true)
    {
        let end = async { drop(state.wait_for(|now| !is_due(now)).await) };
        work_until(&work, end, &stop).await;
        if state.has_changed().is_err() {
            return;
        }
    }
}

async fn work_until(work: &Work, end: impl Future<Output = ()>, stop: &CancellationToken) {
    let term = stop.child_token();
    tokio::join!(work(term.clone()), async {
        term.run_until_cancelled(end).await;
        term.cancel();
    });
}
