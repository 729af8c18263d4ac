//! The resources of a pod as a whole, as its status shows them. Pure.

use std::collections::{BTreeMap, HashMap};

use base::order::CollectOrdered;
use objects::quantity::{Format, Quantity};

use super::qos;
use super::types::{Pod, ResourceRequirements};

type List = BTreeMap<String, String>;

/// `status.allocatedResources`: the pod's claim on its node, with the overhead of its runtime class.
pub fn allocated(pod: &Pod) -> List {
    let lists = requirements(pod).map(|of| &of.requests).chain([&pod.spec.overhead]);
    let mut all = summed(lists, |name| Some(qos::requested(pod, name)));
    // As they are written: the sums are rounded to whole bytes.
    let own = pod.spec.resources.iter().flat_map(|own| own.requests.clone());
    all.extend(own.filter(|(name, _)| !pod.spec.overhead.contains_key(name)));
    all
}

/// `status.resources`: the pod's own, and the sums over its containers for the other names. `None` for a pod
/// without any.
pub fn in_force(pod: &Pod) -> Option<Box<ResourceRequirements>> {
    let limits = summed(requirements(pod).map(|of| &of.limits), |name| qos::limited(pod, name));
    let mut all = ResourceRequirements { requests: allocated(pod), limits };
    if let Some(own) = &pod.spec.resources {
        all.requests.extend(own.requests.clone());
        all.limits.extend(own.limits.clone());
    }
    (all != ResourceRequirements::default()).then(|| Box::new(all))
}

/// The pod's own resources with the values that its status has in force.
pub fn written(pod: &Pod) -> Option<Box<ResourceRequirements>> {
    let own = pod.spec.resources.as_ref()?;
    let Some(status) = &pod.status.resources else { return Some(own.clone()) };
    let among = |names: &List, values: &List| -> List {
        let mut values = values.clone();
        values.retain(|name, _| names.contains_key(name));
        values
    };
    Some(Box::new(ResourceRequirements {
        requests: among(&own.requests, &status.requests),
        limits: among(&own.limits, &status.limits),
    }))
}

fn requirements(pod: &Pod) -> impl Iterator<Item = &ResourceRequirements> {
    let containers = pod.spec.init_containers.iter().chain(&pod.spec.containers);
    containers.map(|container| &container.resources).chain(pod.spec.resources.as_deref())
}

/// A total for each name in the `lists`, in the format of its last entry.
fn summed<'a>(lists: impl Iterator<Item = &'a List>, total: impl Fn(&str) -> Option<i64>) -> List {
    let named: HashMap<&String, &String> = lists.flatten().collect();
    let totals = named.into_iter().filter_map(|(name, text)| {
        let format = Quantity::parse(text).map_or(Format::DecimalSi, |entry| entry.format());
        let quantity = match name.as_str() {
            "cpu" => Quantity::from_milli(total(name)?, format),
            _ => Quantity::new(total(name)?, format),
        };
        Some((name.clone(), quantity.to_string()))
    });
    totals.collect_map()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_pods_own_resources_come_before_the_sums_and_outlast_a_restart() {
        let requests = json!({"cpu": "600m", "memory": "1Gi"});
        let spec = json!({
            "resources": {"limits": {"cpu": "3"}},
            "containers": [
                {"name": "a", "resources": {"requests": requests, "limits": {"memory": "1Gi"}}},
                {"name": "b", "resources": {"requests": requests}},
            ],
        });
        let mut pod = Pod::parse(&json!({"spec": spec}).to_string()).expect("a pod");
        let sums = json!({"cpu": "1200m", "memory": "2Gi"});
        assert_eq!(json!(allocated(&pod)), sums);
        assert_eq!(json!(in_force(&pod)), json!({"requests": sums, "limits": {"cpu": "3"}}));

        pod.status.resources = in_force(&pod);
        let before = pod.spec.resources.clone();
        pod.spec.resources.as_mut().expect("set").limits.insert("cpu".into(), "4".into());
        assert_eq!(written(&pod), before);
        assert_eq!(in_force(&Pod::default()), None);
    }
}
