//! Tests of default spread, and of the counts that are kept between cycles.

use rand::RngExt;
use scheduler::cluster::Owners;
use scheduler::verdict::verdicts;
use serde_json::{Value, json};

use crate::world::*;

#[test]
fn pods_of_a_service_or_a_controller_are_spread_by_default() {
    let of = |name: &str, app: &str| labelled(pod(name, json!({})), json!({"app": app}));
    let world =
        World::new([node("a"), node("b")]).with(of("1", "web"), "a").with(of("2", "db"), "b");
    let selecting = |selector: Value| {
        [json!({"metadata": {"namespace": "default", "name": "o"}, "spec": {"selector": selector}})]
    };
    world.cluster.owners.provide(Owners {
        services: cache(selecting(json!({"app": "web"}))),
        stateful_sets: cache(selecting(json!({"matchLabels": {"app": "db"}}))),
        ..Owners::default()
    });
    let mut owned = of("p", "db");
    owned["metadata"]["ownerReferences"] = json!([{"apiVersion": "apps/v1", "kind": "StatefulSet", "name": "o", "uid": "o", "controller": true}]);
    for (pod, expected) in
        [(of("p", "web"), "b 200, a 132"), (owned, "a 200, b 132"), (of("p", "db"), "")]
    {
        let all = verdicts(&world.profile, &world.cluster, &info(pod));
        let scores = all.iter().filter_map(|one| {
            Some(format!("{} {}", one.node, one.scores.get("PodTopologySpread")?))
        });
        assert_eq!(scores.collect::<Vec<_>>().join(", "), expected);
    }
}

fn workloads() -> [Value; 5] {
    let term =
        |app: &str| json!({"topologyKey": "zone", "labelSelector": {"matchLabels": {"app": app}}});
    let spread = |mode: &str| {
        let rule =
            objects::patch::merge(&term("a"), &json!({"maxSkew": 1, "whenUnsatisfiable": mode}));
        json!({"topologySpreadConstraints": [rule]})
    };
    let required = json!({"requiredDuringSchedulingIgnoredDuringExecution": [term("b")]});
    let preferred = json!({"preferredDuringSchedulingIgnoredDuringExecution": [{"weight": 5, "podAffinityTerm": term("a")}]});
    [
        ("a", spread("DoNotSchedule")),
        ("a", spread("ScheduleAnyway")),
        ("a", json!({"affinity": {"podAntiAffinity": required}})),
        ("b", json!({"affinity": {"podAffinity": required}})),
        ("b", json!({"affinity": {"podAffinity": preferred}})),
    ]
    .map(|(app, spec)| labelled(pod("p", spec), json!({"app": app})))
}

#[test]
fn kept_counts_equal_fresh_ones() {
    let (mut kept, mut fresh, workloads) = (World::new([]), World::new([]), workloads());
    for step in 0..1000 {
        let [action, node, uid, kind, probe] =
            [20, 5, 10, 5, 5].map(|end| kept.rng.random_range(0..end));
        let (node, uid, mut pod) = (node.to_string(), uid.to_string(), workloads[kind].clone());
        pod["metadata"]["uid"] = json!(uid);
        // Any change of a namespace drops the counts.
        fresh.cluster.remove_namespace("none");
        let [from_kept, from_fresh] =
            [&mut kept, &mut fresh].map(|World { cluster, profile, .. }| {
                match action {
                    0 => cluster.remove_node(&node),
                    1..3 => _ = cluster.set_node(light_node(zoned(&node, &kind.to_string()))),
                    3..8 => _ = cluster.remove_pod(&uid),
                    _ => _ = cluster.set_pod(info(pod.clone()), &node),
                }
                let all = verdicts(profile, cluster, &info(workloads[probe].clone()));
                Vec::from_iter(all.into_iter().map(|one| (one.node, one.rejections, one.total)))
            });
        assert_eq!(from_kept, from_fresh, "step {step}");
    }
}
