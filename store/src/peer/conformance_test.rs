//! The conformance cases on clusters of three members, each case on the leader or on a follower.

use std::time::Duration;

use super::testing::TestCluster;
use crate::Store;
use crate::conformance;

/// A case that takes longer counts as failed.
const TIMEOUT: Duration = Duration::from_secs(120);
/// Cases about what one member alone shows.
const FOR_ONE_MEMBER: [&str; 1] = ["members::a_store_of_one_member_leads_itself"];

#[tokio::test(start_paused = true)]
#[ignore = "takes long"]
async fn a_cluster_of_three_conforms_on_every_member() {
    let wanted = std::env::var("CLUSTER_CASES").unwrap_or_default();
    let cases = conformance::cases().into_iter().enumerate();
    let cases = cases.filter(|(_, case)| {
        case.name.contains(&wanted) && !FOR_ONE_MEMBER.contains(&case.name.as_str())
    });
    let mut differ = Vec::new();
    for (number, case) in cases {
        let mut cluster = TestCluster::with_default_timing(3).await;
        let member = (cluster.leader().await + number) % 3;
        let store: std::sync::Arc<dyn Store> = cluster.store(member).clone();
        let holds = tokio::time::timeout(TIMEOUT, case.holds_for(store)).await;
        cluster.stop_all().await;
        if !matches!(holds, Ok(true)) {
            differ.push(format!("{} (leader+{})", case.name, number % 3));
        }
    }
    assert!(differ.is_empty(), "the cluster differs in {differ:?}");
}
