//! Tests of refused callers on the peer port.

use store_proto::peer as pb;
use store_proto::peer::question::Question;
use tonic::Code;

use super::grpc::Sockets;
use super::identity::CallerIdentity;
use super::network::Network;
use super::testing::{TestCluster, Transport, client_tls};
use super::wire;
use crate::ClientTls;

async fn ask(
    cluster: &TestCluster,
    tls: Option<ClientTls>,
    caller: CallerIdentity,
) -> Result<(), tonic::Status> {
    let network = Sockets { tls, keep_alive: std::time::Duration::from_secs(1) };
    let peer = network.peer(&[cluster.members[0].url.clone()]);
    let question = wire::question(Question::HashKv(pb::HashKv { revision: 0 }));
    peer.ask(caller, question).await.map(drop)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn callers_of_other_clusters_are_refused() {
    let mut cluster = TestCluster::start(1, Transport::Sockets, false).await;
    let identity = cluster.store(0).published.identity;
    let membership = cluster.store(0).published.membership.load().log_id().expect("a membership");
    let caller = CallerIdentity {
        cluster_id: identity.cluster_id,
        from: identity.member_id,
        to: identity.member_id,
        membership: membership.index,
        ..CallerIdentity::ANONYMOUS
    };
    let good = || Some(client_tls(false));
    ask(&cluster, good(), caller.clone()).await.expect("a member is answered");

    let other = CallerIdentity { cluster_id: caller.cluster_id ^ 1, ..caller.clone() };
    let refused = ask(&cluster, good(), other).await.expect_err("it is refused");
    assert_eq!(refused.code(), Code::FailedPrecondition);
    assert!(refused.message().starts_with("cluster ID mismatch"), "{refused}");

    let wrong = CallerIdentity { to: caller.to ^ 1, ..caller.clone() };
    let refused = ask(&cluster, good(), wrong).await.expect_err("it is refused");
    assert!(refused.message().starts_with("member ID mismatch"), "{refused}");

    let removed = CallerIdentity { from: caller.from ^ 1, membership: 0, ..caller.clone() };
    let refused = ask(&cluster, good(), removed).await.expect_err("it is refused");
    assert_eq!((refused.code(), refused.message()), (Code::PermissionDenied, super::REMOVED));

    for tls in [Some(client_tls(true)), None] {
        let refused = ask(&cluster, tls, caller.clone()).await.expect_err("it is refused");
        // The TLS handshake fails on either side.
        let codes = [Code::Unavailable, Code::Unknown, Code::Cancelled];
        assert!(codes.contains(&refused.code()), "{refused}");
    }
    cluster.stop_all().await;
}
