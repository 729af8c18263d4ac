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
    .map_err(|refusals| refusals.to_string())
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
        (json!({"plugins": {"bond": {}}}), "profiles[0].plugins.bond"),
        (json!({"plugins": {"score": {"enabled": [{"name": "Mine"}]}}}), "Mine"),
        (json!({"plugins": {"multiPoint": {"disabled": [{"name": "*"}]}}}), "PrioritySort"),
        (
            json!({"pluginConfig": [{"name": "NodeAffinity", "args": {"addedAffinity": {"a": 1}}}]}),
            "addedAffinity",
        ),
        (json!({"plugins": {"bind": {"disabled": [{"name": "*"}]}}}), "DefaultBinder"),
        (json!({"Plugins": {}, "schedulerName": 1, "plugins": {"bond": {}}}), "3 settings"),
    ] {
        let error = parse(profile).unwrap_err();
        assert!(error.contains(named), "{error}");
    }
}

#[test]
fn upstreams_defaults_pass_silently_and_tuning_is_listed() {
    let weights = json!([{"name": "cpu", "weight": 1}, {"name": "memory", "weight": 1}]);
    let mut file = json!({
        "apiVersion": "kubescheduler.config.k8s.io/v1",
        "kind": "KubeSchedulerConfiguration",
        "clientConnection": {"burst": 100, "qps": 50, "kubeconfig": ""},
        "enableProfiling": true,
        "leaderElection": {"resourceLock": "leases"},
        "parallelism": 16,
        "profiles": [{
            "pluginConfig": [
                {"name": "VolumeBinding", "args": {"bindTimeoutSeconds": 600}},
                {"name": "InterPodAffinity", "args": {"hardPodAffinityWeight": 1}},
                {"name": "NodeResourcesBalancedAllocation", "args": {"resources": weights}},
            ],
            "plugins": {
                "bind": {},
                "queueSort": {},
                "multiPoint": {"enabled": [{"name": "VolumeRestrictions", "weight": 0}]},
            },
        }],
    });
    let read = Configuration::from_value(file.clone()).unwrap();
    assert_eq!((read.ignored.warning(), read.client_connection.kubeconfig), (None, None));
    file["parallelism"] = json!(4);
    file["profiles"][0]["pluginConfig"][0]["args"]["bindTimeoutSeconds"] = json!(5);
    let warning = Configuration::from_value(file).unwrap().ignored.warning().unwrap();
    let list = "parallelism, profiles[0].pluginConfig[0].args.bindTimeoutSeconds";
    assert!(warning.ends_with(list), "{warning}");
}
