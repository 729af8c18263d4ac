//! Tests of volume zones, attach limits and storage capacity.

use std::sync::Arc;

use client::Cache;
use scheduler::cluster::Csi;
use scheduler::plugins::{NodeVolumeLimits, Storage, VolumeBinding, VolumeZone};
use serde_json::{Value, json};

use crate::fake::Fake;
use crate::world::*;

const ZONE: &str = "topology.kubernetes.io/zone";

/// Nodes in the zones `a` and `b`, and one without a zone. The claims `one` and `two` are bound, the
/// latter in zone `b` or `c`; `new` waits for its consumer.
fn world(csi: Csi) -> World {
    let claim = |name: &str, volume: &str| {
        json!({
            "metadata": {"namespace": "default", "name": name, "uid": name, "annotations": {"pv.kubernetes.io/bind-completed": "yes"}},
            "spec": {"volumeName": volume, "storageClassName": "c", "resources": {"requests": {"storage": "2Gi"}}},
        })
    };
    let volume = |name: &str, labels: Value| {
        json!({
            "metadata": {"name": name, "labels": labels},
            "spec": {"csi": {"driver": "d", "volumeHandle": name}},
        })
    };
    let storage = Storage {
        claims: cache([claim("one", "one"), claim("two", "two"), claim("new", "")]),
        volumes: cache([
            volume("one", json!({})),
            volume("two", json!({"failure-domain.beta.kubernetes.io/zone": "c__b"})),
        ]),
        classes: cache([
            json!({"metadata": {"name": "c"}, "provisioner": "d", "volumeBindingMode": "WaitForFirstConsumer"}),
        ]),
        csi: Arc::default(),
    };
    storage.csi.provide(csi);
    let zoned = |name| labelled(node(name), json!({ZONE: name}));
    let mut world = World::new([zoned("a"), zoned("b"), node("bare")]);
    let client = Fake::default().connector()(objects::Identity::default());
    let binding = Arc::new(VolumeBinding::new(client, storage.clone()));
    let (limits, zone) =
        (Arc::new(NodeVolumeLimits(storage.clone())), Arc::new(VolumeZone(storage)));
    world.profile.pre_filter = vec![binding.clone(), limits.clone(), zone.clone()];
    world.profile.filter = vec![binding, limits, zone];
    world
}

fn using(claim: &str) -> Value {
    pod(claim, json!({"volumes": [{"persistentVolumeClaim": {"claimName": claim}}]}))
}

fn named(name: &str, spec: Value) -> Value {
    json!({"metadata": {"name": name}, "spec": spec})
}

#[tokio::test]
async fn zone_labels_of_a_volume_restrict_labelled_nodes() {
    let world = world(Csi::default());
    assert_eq!(world.allowed(using("one")), "a b bare");
    assert_eq!(world.allowed(using("two")), "b bare");
}

#[tokio::test]
async fn used_and_still_attached_volumes_count_against_the_limit() {
    let limit = json!({"drivers": [{"name": "d", "allocatable": {"count": 1}}]});
    let csi = Csi {
        nodes: cache([named("a", limit.clone()), named("b", limit)]),
        drivers: cache([named("d", json!({"preventPodSchedulingIfMissing": true}))]),
        attachments: cache([named(
            "x",
            json!({"nodeName": "b", "source": {"persistentVolumeName": "two"}}),
        )]),
        capacities: Cache::default(),
    };
    let mut world = world(csi).with(using("one"), "a");
    assert_eq!(world.allowed(using("one")), "a");
    assert_eq!(world.allowed(using("two")), "b");
    assert_eq!(
        world.reasons(using("new")),
        "1 d CSI driver is not installed on the node, 2 node(s) exceed max volume count"
    );
}

#[tokio::test]
async fn a_volume_is_provisioned_only_where_there_is_room() {
    for (is_published, expected) in [(true, "b"), (false, "a b bare")] {
        let capacities = cache([("a", Some("1Gi")), ("b", None)].map(|(zone, largest)| {
            json!({
                "metadata": {"name": zone}, "nodeTopology": {"matchLabels": {ZONE: zone}},
                "storageClassName": "c", "capacity": "2Gi", "maximumVolumeSize": largest,
            })
        }));
        let drivers = cache([named("d", json!({"storageCapacity": is_published}))]);
        assert_eq!(
            world(Csi { capacities, drivers, ..Csi::default() }).allowed(using("new")),
            expected
        );
    }
}
