//! Fault: rotation of all certificates and their authority under load.
//!
//! Each step waits until every member has reloaded its files, on both ports.

use std::time::Duration;

use store::remote::Tls;
use store_proto::etcdserverpb as pb;
use tokio::time::Instant;
use tonic::Code;

use super::Environment;
use crate::chaos::clients::Connection;
use crate::chaos::cluster::{Cluster, ClusterError};

/// More than the interval at which members check their files.
const RELOAD_TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(200);

pub async fn inject(env: &mut Environment) -> Result<String, ClusterError> {
    let cluster = &env.cluster;
    let next = cluster.pki.trust_next()?;
    wait_for_all(cluster, &next, true, "does not trust the next authority").await?;
    let strict = cluster.pki.issue_next(cluster.len())?;
    wait_for_all(cluster, &strict, true, "does not show its new certificate").await?;
    let former = cluster.pki.drop_previous()?;
    wait_for_all(cluster, &former, false, "trusts the former authority still").await?;
    Ok("all certificates and their authority replaced".to_owned())
}

/// Waits until all ports accept, or refuse, a client with `tls`.
async fn wait_for_all(
    cluster: &Cluster,
    tls: &Tls,
    taken: bool,
    problem: &str,
) -> Result<(), ClusterError> {
    let deadline = Instant::now() + RELOAD_TIMEOUT;
    for member in &cluster.members {
        for url in [member.client_url(), member.peer_url()] {
            while accepts(&url, tls).await != taken {
                if Instant::now() >= deadline {
                    return Err(member.misbehaved(format!("{problem} at {url}")));
                }
                tokio::time::sleep(POLL_INTERVAL).await;
            }
        }
    }
    Ok(())
}

/// True if the TLS handshake succeeds. An unknown method is fine: peer ports do not serve this one.
async fn accepts(url: &str, tls: &Tls) -> bool {
    let Ok(connection) = Connection::open(url, tls).await else { return false };
    match connection.maintenance().status(pb::StatusRequest {}).await {
        Ok(_) => true,
        Err(status) => match status.code() {
            Code::Unimplemented => true,
            _ => status.message().starts_with("etcdserver:"),
        },
    }
}
