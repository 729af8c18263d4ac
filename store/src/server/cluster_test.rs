//! Tests of what clients see of a cluster's health.

use std::time::Duration;

use axum::body::Body;
use tokio_util::sync::CancellationToken;
use tower::ServiceExt;

use super::ClientRoutes;
use crate::Error;
use crate::membership::Refusal;
use crate::peer::memory::Memory;
use crate::peer::testing::{TestCluster, Transport, until};

const INTERVAL: Duration = Duration::from_secs(60);

#[tokio::test(start_paused = true)]
async fn no_change_relies_on_a_member_that_has_just_connected() {
    let mut cluster = TestCluster::prepare(3, Transport::Memory(Default::default()), true).await;
    for member in &mut cluster.members {
        member.config.cluster.health_interval = INTERVAL;
    }
    cluster.open_all().await;
    let store = cluster.store(cluster.leader().await).clone();
    let follower = cluster.follower().await;
    let id = cluster.id(follower);
    let urls = ["http://new:2380".to_owned()];
    let unhealthy = Err(Error::Membership(Refusal::Unhealthy));
    assert_eq!(store.member_add(&urls, true).await.map(drop), unhealthy);
    assert_eq!(store.member_remove(id).await.map(drop), unhealthy);
    tokio::time::sleep(INTERVAL).await;
    cluster.kill(follower).await;
    until("it is missed", || store.links.time_without_failure(id) < INTERVAL).await;
    cluster.open(follower).await.expect("the member opens");
    cluster.members[follower].ready().await;
    assert_eq!(store.member_add(&urls, true).await.map(drop), unhealthy);
    tokio::time::sleep(2 * INTERVAL).await;
    store.member_add(&urls, true).await.expect("all are steady");
    cluster.stop_all().await;
}

#[tokio::test(start_paused = true)]
async fn a_partitioned_member_is_live_but_not_ready() {
    let memory = Memory::default();
    let mut cluster = TestCluster::start(3, Transport::Memory(memory.clone()), false).await;
    let routes = ClientRoutes::new(cluster.store(0).clone(), CancellationToken::new());
    memory.cut(&cluster.members[0].url);
    for (path, status) in
        [("/livez", 200), ("/health?serializable=true", 200), ("/readyz", 503), ("/health", 503)]
    {
        let request = http::Request::get(path).body(Body::empty()).expect("it is well-formed");
        let response = routes.general().oneshot(request).await.expect("routes do not fail");
        assert_eq!(response.status(), status, "{path}");
    }
    cluster.stop_all().await;
}
