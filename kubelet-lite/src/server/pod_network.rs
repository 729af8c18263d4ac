//! `/podNetwork`: whether packets pass between this node's pods and those of other nodes.

use std::io::ErrorKind;
use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use axum::Json;
use axum::extract::Path;
use futures::future::join_all;
use http::StatusCode;
use tokio::net::TcpSocket;
use tokio::time::{sleep, timeout};

use super::Refusal;

/// Of one request.
pub const MAX_TARGETS: usize = 8;
/// Time for one probe. It allows for one lost packet.
const TIMEOUT: Duration = Duration::from_millis(1500);
/// The second probe overlaps the first, so that a busy server still gets the answer in time.
const SECOND_PROBE_DELAY: Duration = Duration::from_millis(300);
/// Nothing listens on the discard port, so the node's kernel answers and no program is disturbed.
const PROBED_PORT: u16 = 9;

/// Answers with the result of [`reaches`] for each target.
pub(super) async fn probe(
    Path((source, targets)): Path<(Ipv4Addr, String)>,
) -> Result<Json<Vec<Option<bool>>>, Refusal> {
    let targets = parse_targets(&targets).ok_or_else(|| {
        (StatusCode::BAD_REQUEST, format!("up to {MAX_TARGETS} IPv4 addresses of other nodes are expected, with commas between them"))
    })?;
    let mut pending = Vec::new();
    for target in targets {
        pending.push(confirmed(source, target));
    }
    Ok(Json(join_all(pending).await))
}

fn parse_targets(list: &str) -> Option<Vec<Ipv4Addr>> {
    let targets: Vec<Ipv4Addr> =
        list.split(',').map(|one| one.parse().ok()).collect::<Option<_>>()?;
    let is_local =
        |one: &Ipv4Addr| one.is_loopback() || one.is_link_local() || one.is_unspecified();
    (targets.len() <= MAX_TARGETS && !targets.iter().any(is_local)).then_some(targets)
}

/// A busy host may miss one probe, so only a second failure counts.
async fn confirmed(source: Ipv4Addr, target: Ipv4Addr) -> Option<bool> {
    let second = async {
        sleep(SECOND_PROBE_DELAY).await;
        reaches(source, target).await
    };
    tokio::select! {
        biased;
        Some(true) = reaches(source, target) => Some(true),
        result = second => result,
    }
}

/// `None` if this process does not have the address `source`, as in rootless mode.
pub async fn reaches(source: Ipv4Addr, target: Ipv4Addr) -> Option<bool> {
    let socket = TcpSocket::new_v4().ok()?;
    socket.bind(SocketAddr::from((source, 0))).ok()?;
    Some(match timeout(TIMEOUT, socket.connect(SocketAddr::from((target, PROBED_PORT)))).await {
        Ok(Ok(_)) => true,
        Ok(Err(error)) => error.kind() == ErrorKind::ConnectionRefused,
        Err(_) => false,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn targets_are_a_few_addresses_of_other_hosts() {
        let list = |count: usize| vec!["10.244.1.1"; count].join(",");
        assert!(parse_targets(&list(MAX_TARGETS)).is_some());
        for refused in [list(MAX_TARGETS + 1).as_str(), "", "worker", "10.244.1.1:80", "127.0.0.1"]
        {
            assert_eq!(parse_targets(refused), None, "{refused}");
        }
    }
}
