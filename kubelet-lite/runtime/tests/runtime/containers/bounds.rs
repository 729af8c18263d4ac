//! The limits of all pods together.

use runtime_contract::{Resources, Runtime};

use super::support::{Node, eventually};

#[tokio::test(flavor = "multi_thread")]
async fn pods_without_limits_stay_within_those_of_the_node() {
    let mut node = Node::start().await;
    let limits = |mebibytes: i64, pids| Resources {
        memory_limit_bytes: Some(mebibytes << 20),
        pids_limit: Some(pids),
        ..Resources::default()
    };
    node.runtime.bound_pods(limits(48, 1000)).await.expect("kept for the first pod");
    assert_eq!(node.runtime.pods_usage(), None);
    let sandbox = node.sandbox("greedy").await;
    let mut config = node.container_config("eater", &["allocate", "200"]);
    config.resources.oom_score_adj = Some(1000);
    assert_eq!(node.ended(&node.run(&sandbox, config).await).await.reason, "OOMKilled");

    node.crash().await;
    node.reopen().await;
    node.runtime.bound_pods(limits(48, 12)).await.expect("set for the adopted pod");
    let mut config = node.container_config("forker", &["-c", &"sleep 600 & ".repeat(24)]);
    config.command = vec!["sh".into()];
    let (_, said) = node.outcome(&sandbox, config).await;
    assert!(said.contains("Resource temporarily unavailable"), "{said}");

    let is_pause_alone = || async { node.runtime.pods_usage().filter(|usage| usage.tasks == 1) };
    assert!(eventually("only the pause process runs", is_pause_alone).await.memory_bytes > 0);
    let too_small = Resources { memory_limit_bytes: Some(1), ..Resources::default() };
    let refusal = node.runtime.bound_pods(too_small).await.expect_err("it would kill");
    assert!(refusal.to_string().contains("may have 1"), "{refusal}");
    assert_eq!(node.output(&sandbox, node.container_config("late", &["print", "a"])).await, "a\n");
    node.finish().await;
}
