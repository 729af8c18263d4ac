//! Final checks of a run: all members are healthy and have equal data, and watchers have seen all
//! events.

use std::time::Duration;

use tokio::time::Instant;

use super::clients::{Connection, Fleet, Shared, ask};
use super::cluster::{Cluster, ClusterError};
use super::report::Agreement;
use crate::history::{Body, Outcome, Range, Request, Response};

/// Timeout of members to agree and of watchers to catch up.
const TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Compares the members at the latest revision, has clients read everything at each of them, and
/// waits for the watchers.
pub async fn end(
    cluster: &Cluster,
    shared: &Shared,
    fleet: &Fleet,
) -> Result<Agreement, ClusterError> {
    let deadline = Instant::now() + TIMEOUT;
    let (revision, hash) = loop {
        // Leases may still expire and change the revision, so this is repeated until all members
        // agree on one.
        match agree(cluster).await {
            Ok(agreed) => break agreed,
            Err(error) if Instant::now() >= deadline => return Err(error),
            Err(_) => tokio::time::sleep(POLL_INTERVAL).await,
        }
    };
    let mut keys = 0;
    for slot in cluster.slots() {
        for (revision, serializable) in [(revision, true), (0, false)] {
            keys = read_all(cluster, shared, slot, revision, serializable).await?;
        }
    }
    while fleet.reached() < revision {
        if Instant::now() >= deadline + TIMEOUT {
            let reached = fleet.reached();
            let reason = format!("a watcher is at revision {reached} of {revision}");
            return Err(ClusterError::NotRecovered { seconds: TIMEOUT.as_secs(), reason });
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    Ok(Agreement { revision, hash, keys })
}

/// The hash at the latest revision, if it is equal on all members.
async fn agree(cluster: &Cluster) -> Result<(i64, u32), ClusterError> {
    let revision = cluster.admin(0).await?.linearizable_read().await?;
    let first = cluster.admin(0).await?.hash(0).await?;
    for slot in cluster.slots() {
        let admin = cluster.admin(slot).await?;
        // A linearizable read waits until the member has caught up.
        admin.linearizable_read().await?;
        let hash = admin.hash(0).await?;
        if hash != first {
            let what = format!("has hash {hash:?} at revision {revision} where m0 has {first:?}");
            return Err(cluster.members[slot].misbehaved(what));
        }
    }
    Ok((revision, first.0))
}

/// Reads all keys at one member and records it. Returns their number.
async fn read_all(
    cluster: &Cluster,
    shared: &Shared,
    slot: usize,
    revision: i64,
    serializable: bool,
) -> Result<usize, ClusterError> {
    let member = &cluster.members[slot];
    let unanswered = |what: String| member.misbehaved(format!("did not show everything: {what}"));
    let connection = Connection::open(&member.client_url(), &cluster.pki.client()).await;
    let connection = connection.map_err(|error| unanswered(error.to_string()))?;
    let end = Some("\0".to_owned());
    let request = Request::Range(Range { key: "\0".into(), end, revision, limit: 0, serializable });
    match ask(shared, shared.new_client(), &Shared::place(slot), &connection, &request).await {
        Outcome::Done(Response { body: Body::Range { kvs, .. }, .. }) => Ok(kvs.len()),
        other => Err(unanswered(format!("{other:?}"))),
    }
}
