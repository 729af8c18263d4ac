//! Tests of preemption.

use serde_json::{Value, json};

use crate::world::*;

fn important(name: &str, priority: i32, cpu: &str) -> Value {
    let mut pod = requesting(name, json!({"cpu": cpu}));
    pod["spec"]["priority"] = priority.into();
    pod
}

fn victims(world: &mut World, pod: Value) -> Option<(String, Vec<String>)> {
    let refusal = world.decide(&info(pod)).expect_err("no room");
    let (node, uids) = refusal.remedy.preempt?;
    let mut uids: Vec<_> = uids.iter().map(ToString::to_string).collect();
    uids.sort();
    Some((world.cluster.node(node).name.to_string(), uids))
}

#[test]
fn preemption_evicts_the_fewest_and_lowest_priority_pods() {
    let mut world = World::new([node("a"), node("b")])
        .with(important("low-1", 1, "1"), "a")
        .with(important("low-2", 2, "2"), "a")
        .with(important("same", 10, "1"), "a")
        .with(important("high", 9, "4"), "b");
    for (cpu, node, evicted) in [("1", "a", "low-1"), ("3", "a", "low-1 low-2"), ("4", "b", "high")]
    {
        let (found, uids) = victims(&mut world, important("p", 10, cpu)).expect("victims");
        assert_eq!((&*found, &*uids.join(" ")), (node, evicted));
    }
}

#[test]
fn preemption_needs_lower_priority_and_must_help() {
    let mut world = World::new([node("a")])
        .with(important("low", 1, "1"), "a")
        .with(important("same", 5, "3"), "a");
    let mut refused = |pod| world.place(pod).unwrap_err();
    assert!(refused(important("p", 1, "1")).ends_with(
        "preemption: 0/1 nodes are available: 1 No preemption victims found for incoming pod."
    ));
    assert!(
        refused(important("p", 5, "2"))
            .ends_with("preemption: 0/1 nodes are available: 1 Insufficient cpu.")
    );
    let mut never = important("p", 5, "1");
    never["spec"]["preemptionPolicy"] = "Never".into();
    assert!(refused(never).ends_with("preemption: not eligible due to preemptionPolicy=Never."));
}

#[test]
fn no_eviction_while_terminating_pods_free_enough() {
    let mut leaving = important("leaving", 1, "2");
    leaving["metadata"]["deletionTimestamp"] = "2026-01-01T00:00:00Z".into();
    let mut world = World::new([node("a")]).with(leaving, "a").with(important("low", 1, "2"), "a");
    assert_eq!(victims(&mut world, important("p", 10, "2")), None);
    assert!(victims(&mut world, important("p", 10, "4")).is_some());
}

#[test]
fn a_disruption_budget_outweighs_priority() {
    let guarded = || labelled(important("guarded", 1, "2"), json!({"app": "db"}));
    for (allowed, victim) in [(0, "plain"), (1, "guarded")] {
        let budget = json!({
            "metadata": {"name": "db", "namespace": "default"},
            "spec": {"selector": {"matchLabels": {"app": "db"}}},
            "status": {"disruptionsAllowed": allowed},
        });
        let together =
            World::new([node("a")]).with(guarded(), "a").with(important("plain", 2, "2"), "a");
        let apart = World::new([node("a"), node("b")])
            .with(guarded(), "a")
            .with(important("plain", 2, "2"), "b");
        for (mut world, cpu) in [(together, "2"), (apart, "4")] {
            world.cluster.budgets =
                client::Cache::of([serde_json::from_value(budget.clone()).unwrap()]);
            assert_eq!(victims(&mut world, important("p", 10, cpu)).unwrap().1, [victim]);
        }
    }
}
