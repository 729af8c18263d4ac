//! Tests of KubeSchedulerConfiguration, and of the scores that it weighs.

use scheduler::configuration::Configuration;
use scheduler::verdict::verdicts;
use serde_json::{Value, json};

use crate::world::*;

fn parse(profile: Value) -> Result<Configuration, String> {
    Configuration::from_value(json!({
        "apiVersion": "kubescheduler.config.k8s.io/v1",
        "kind": "KubeSchedulerConfiguration",
        "profiles": [profile],
    }))
}

#[test]
fn weights_and_strategies_decide() {
    let packing = json!({"scoringStrategy": {"type": "MostAllocated"}});
    for (profile, expected) in [
        (json!({}), "empty"),
        (json!({"pluginConfig": [{"name": "NodeResourcesFit", "args": packing}]}), "busy"),
        (
            json!({"plugins": {"score": {"enabled": [{"name": "ImageLocality", "weight": 9}]}}}),
            "busy",
        ),
        (json!({"plugins": {"multiPoint": {"disabled": [{"name": "NodeResourcesFit"}]}}}), "busy"),
    ] {
        let mut busy = node("busy");
        busy["status"]["images"] = json!([{"names": ["big:latest"], "sizeBytes": 400_000_000}]);
        let load = requesting("load", json!({"cpu": "2", "memory": "4Gi"}));
        let mut world = World::new([busy, node("empty")]).with(load, "busy");
        world.profile = parse(profile.clone()).unwrap().profiles[0].apply(world.profile);
        let pod = pod("p", json!({"containers": [{"name": "c", "image": "big"}]}));
        assert_eq!(verdicts(&world.profile, &world.cluster, &info(pod.clone()))[0].node, expected);
        assert_eq!(world.place(pod).unwrap(), expected, "{profile}");
    }
}

#[test]
fn what_cannot_be_honoured_is_named() {
    for (profile, named) in [
        (json!({"plugin": {}}), "`plugin`"),
        (
            json!({"pluginConfig": [{"name": "PodTopologySpread", "args": {"defaultConstraints": [{}]}}]}),
            "defaultingType",
        ),
        (json!({"plugins": {"bind": {}}}), "profiles[0].plugins.bind"),
        (json!({"plugins": {"score": {"enabled": [{"name": "Mine"}]}}}), "Mine"),
        (json!({"plugins": {"multiPoint": {"disabled": [{"name": "*"}]}}}), "PrioritySort"),
        (
            json!({"pluginConfig": [{"name": "NodeAffinity", "args": {"addedAffinity": {}}}]}),
            "addedAffinity",
        ),
    ] {
        let error = parse(profile).unwrap_err();
        assert!(error.contains(named), "{error}");
    }
}
