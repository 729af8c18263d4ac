//! QoS class, cgroup limits and OOM scores from requests and limits; upstream's arithmetic.

use std::collections::BTreeMap;

use objects::quantity::{Format, Quantity};

use super::types::{Container, Pod};
use crate::runtime::Resources;

/// The kernel's default period, microseconds.
const CPU_PERIOD: i64 = 100_000;
const MIN_CPU_QUOTA: i64 = 1_000;
const MIN_CPU_SHARES: i64 = 2;
const MAX_CPU_SHARES: i64 = 262_144;

/// Score of containers of Guaranteed pods: the kernel kills any others first.
const GUARANTEED_OOM_SCORE: i32 = -997;
const BEST_EFFORT_OOM_SCORE: i32 = 1000;

fn quantity(list: &BTreeMap<String, String>, name: &str) -> Option<Quantity> {
    list.get(name).and_then(|text| Quantity::parse(text).ok())
}

fn limit(container: &Container, name: &str) -> Option<Quantity> {
    quantity(&container.resources.limits, name).filter(|limit| !limit.is_zero())
}

/// A missing request is the limit.
fn request(container: &Container, name: &str) -> Option<Quantity> {
    quantity(&container.resources.requests, name).or_else(|| limit(container, name))
}

/// True if the pod or one of its containers has a limit of this resource.
pub fn has_limit(pod: &Pod, name: &str) -> bool {
    let spec = &pod.spec;
    let mut containers = spec.init_containers.iter().chain(&spec.containers);
    pod_limit(pod, name).is_some() || containers.any(|one| limit(one, name).is_some())
}

/// Limit of the pod as a whole, if its spec has one.
fn pod_limit(pod: &Pod, name: &str) -> Option<Quantity> {
    quantity(&pod.spec.resources.as_ref()?.limits, name).filter(|limit| !limit.is_zero())
}

/// Request of the pod as a whole, in thousandths of a CPU or in bytes. As upstream, a missing one is
/// the sum over the containers, or the pod's limit if they request nothing.
fn pod_request(pod: &Pod, name: &str) -> Option<i64> {
    let own = quantity(&pod.spec.resources.as_ref()?.requests, name);
    let sum = || total(pod, &|container| Some(amount(name, request(container, name)))).unwrap_or(0);
    match (own, pod_limit(pod, name)) {
        (Some(own), _) => Some(amount(name, Some(own))),
        (None, Some(limit)) => {
            Some(sum()).filter(|sum| *sum > 0).or(Some(amount(name, Some(limit))))
        }
        (None, None) => None,
    }
}

fn amount(name: &str, quantity: Option<Quantity>) -> i64 {
    quantity.map_or(0, |quantity| match name {
        "cpu" => quantity.milli_value(),
        _ => quantity.value(),
    })
}

/// The sum over containers that run together; `None` if one of them has no value. Init containers run
/// alone, so the largest of them is enough.
fn total(pod: &Pod, read: &dyn Fn(&Container) -> Option<i64>) -> Option<i64> {
    let mut sum: i64 = 0;
    for container in &pod.spec.containers {
        sum = sum.saturating_add(read(container)?);
    }
    let (mut sidecars, mut peak): (i64, i64) = (0, 0);
    for container in &pod.spec.init_containers {
        let value = read(container)?;
        if super::actual::is_sidecar(container) {
            sidecars = sidecars.saturating_add(value);
            peak = peak.max(sidecars);
        } else {
            peak = peak.max(sidecars.saturating_add(value));
        }
    }
    Some(sum.saturating_add(sidecars).max(peak))
}

/// `Guaranteed` if every container has cpu and memory limits and requests no less; `BestEffort` if
/// none has requests or limits; `Burstable` otherwise. Init containers count. Resources of the pod as
/// a whole take the place of its containers'.
pub fn class(pod: &Pod) -> &'static str {
    let names = ["cpu", "memory"];
    let (mut guaranteed, mut best_effort) = (true, true);
    let mut count = |request: i64, limit: i64| {
        best_effort &= request == 0 && limit == 0;
        guaranteed &= limit > 0 && request == limit;
    };
    let is_set = |list: &BTreeMap<String, String>| !list.is_empty();
    if pod.spec.resources.as_ref().is_some_and(|own| is_set(&own.limits) || is_set(&own.requests)) {
        for name in names {
            count(pod_request(pod, name).unwrap_or(0), amount(name, pod_limit(pod, name)));
        }
    } else {
        for container in pod.spec.all_containers() {
            for name in names {
                count(amount(name, request(container, name)), amount(name, limit(container, name)));
            }
        }
    }
    match (guaranteed, best_effort) {
        (_, true) => "BestEffort",
        (true, false) => "Guaranteed",
        (false, false) => "Burstable",
    }
}

/// cgroup settings of one container. Without a limit of its own it has the pod's. `memory_capacity`
/// (bytes of the machine) scales the OOM score.
pub fn container_resources(pod: &Pod, container: &Container, memory_capacity: i64) -> Resources {
    let cpu_request = request(container, "cpu").map_or(0, |cpu| cpu.milli_value());
    let limit = |name| limit(container, name).or_else(|| pod_limit(pod, name));
    let cpu_limit = limit("cpu").map(|cpu| cpu.milli_value());
    Resources {
        cpu_shares: Some(cpu_shares(cpu_request)),
        cpu_quota: cpu_limit.map(cpu_quota),
        cpu_period: cpu_limit.and(u64::try_from(CPU_PERIOD).ok()),
        memory_limit_bytes: limit("memory").map(|memory| memory.value()),
        oom_score_adj: Some(oom_score(pod, container, memory_capacity)),
        ..Resources::default()
    }
}

/// Settings of the pod's cgroup: its own resources, or else the sum over its containers, with a limit
/// only if every container has one. The overhead of its runtime class comes on top.
pub fn pod_resources(pod: &Pod) -> Resources {
    let cpu_limit = limited(pod, "cpu");
    Resources {
        cpu_shares: Some(cpu_shares(requested(pod, "cpu"))),
        cpu_quota: cpu_limit.map(cpu_quota),
        cpu_period: cpu_limit.and(u64::try_from(CPU_PERIOD).ok()),
        memory_limit_bytes: limited(pod, "memory"),
        ..Resources::default()
    }
}

/// The pod's claim on its node, in thousandths of a CPU or in bytes.
pub fn requested(pod: &Pod, name: &str) -> i64 {
    let of_containers = || total(pod, &|container| Some(amount(name, request(container, name))));
    pod_request(pod, name).or_else(of_containers).unwrap_or(0).saturating_add(overhead(pod, name))
}

/// The limit of the pod's cgroup, in the same units.
pub fn limited(pod: &Pod, name: &str) -> Option<i64> {
    let of_containers = || {
        total(pod, &|container| limit(container, name).map(|limit| amount(name, Some(limit))))
            .map(|limit| limit.max(1))
    };
    let own = pod_limit(pod, name).map(|limit| amount(name, Some(limit)));
    own.or_else(of_containers).map(|limit| limit.saturating_add(overhead(pod, name)))
}

/// The limit of a container, or else the pod's own, in the same units; 0 for none.
pub fn container_limit(pod: &Pod, container: &Container, name: &str) -> i64 {
    amount(name, limit(container, name).or_else(|| pod_limit(pod, name)))
}

/// The sum of the limits that containers have, in the same units.
pub fn summed_limits(pod: &Pod, name: &str) -> i64 {
    total(pod, &|container| Some(amount(name, limit(container, name)))).unwrap_or(0)
}

/// An entry of a resource list, in the same units.
pub fn listed(list: &BTreeMap<String, String>, name: &str) -> i64 {
    amount(name, quantity(list, name))
}

fn overhead(pod: &Pod, name: &str) -> i64 {
    listed(&pod.spec.overhead, name)
}

pub(crate) fn cpu_shares(milli_cpu: i64) -> u64 {
    let shares = milli_cpu.saturating_mul(1024) / 1000;
    u64::try_from(shares.clamp(MIN_CPU_SHARES, MAX_CPU_SHARES)).unwrap_or(2)
}

fn cpu_quota(milli_cpu: i64) -> i64 {
    (milli_cpu.saturating_mul(CPU_PERIOD) / 1000).max(MIN_CPU_QUOTA)
}

/// The smaller the memory request of a burstable container, the sooner it is killed.
fn oom_score(pod: &Pod, container: &Container, memory_capacity: i64) -> i32 {
    if pod.spec.priority_class_name.as_deref() == Some("system-node-critical") {
        return GUARANTEED_OOM_SCORE;
    }
    match class(pod) {
        "Guaranteed" => return GUARANTEED_OOM_SCORE,
        "BestEffort" => return BEST_EFFORT_OOM_SCORE,
        _ => {}
    }
    let own = |container: &Container| amount("memory", request(container, "memory"));
    // A part of the pod's request that no container has claimed counts for each of them alike.
    let count = i64::try_from(pod.spec.all_containers().count()).unwrap_or(1).max(1);
    let claimed: i64 = pod.spec.all_containers().map(own).fold(0, i64::saturating_add);
    let spare = pod_request(pod, "memory").map_or(0, |whole| (whole - claimed).max(0) / count);
    // As upstream, a sidecar is not killed before the containers that it serves.
    let is_own = |one: &&Container| one.name == container.name;
    let is_sidecar = pod.spec.init_containers.iter().filter(is_own).any(super::actual::is_sidecar);
    let served = pod.spec.containers.iter().map(own).min().filter(|_| is_sidecar);
    let requested = own(container).max(served.unwrap_or(0)).saturating_add(spare);
    let score = 1000 - 1000 * i128::from(requested) / i128::from(memory_capacity.max(1));
    let score = i32::try_from(score).unwrap_or(0);
    // Always above a guaranteed container and below a best-effort one.
    score.clamp(1000 + GUARANTEED_OOM_SCORE, BEST_EFFORT_OOM_SCORE - 1)
}

/// The value that a `resourceFieldRef` names, in units of its divisor, rounded up. Without a limit
/// of its own a container may use what the node has (`allocatable`).
///
/// `None` when the resource or the divisor is not one that Kubernetes knows.
pub fn resource_field(
    container: &Container,
    resource: &str,
    divisor: Option<&str>,
    allocatable: &BTreeMap<String, String>,
) -> Option<String> {
    let (list, name) = resource.split_once('.')?;
    let divisor = divisor.map(Quantity::parse).transpose().ok()?;
    let divisor =
        divisor.filter(|divisor| !divisor.is_zero()).unwrap_or(Quantity::new(1, Format::DecimalSi));
    let value = match list {
        "limits" => limit(container, name).or_else(|| quantity(allocatable, name)),
        "requests" => Some(request(container, name).unwrap_or(Quantity::ZERO)),
        _ => None,
    }?;
    let (value, divisor) = match name {
        "cpu" => (value.milli_value(), divisor.milli_value()),
        _ => (value.value(), divisor.value()),
    };
    let divisor = divisor.max(1);
    Some((value.saturating_add(divisor - 1) / divisor).to_string())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn pod(containers: serde_json::Value) -> Pod {
        serde_json::from_value(json!({"spec": {"containers": containers}})).expect("a pod")
    }

    #[test]
    fn class_and_scores_follow_requests_and_limits() {
        let full = json!({"cpu": "1", "memory": "1Gi"});
        let cases = [
            (json!([{"name": "a"}]), "BestEffort", 1000),
            (json!([{"name": "a", "resources": {"limits": full}}]), "Guaranteed", -997),
            (
                json!([{"name": "a", "resources": {"requests": full, "limits": {"cpu": "1000m", "memory": "1024Mi"}}}]),
                "Guaranteed",
                -997,
            ),
            (
                json!([{"name": "a", "resources": {"requests": {"memory": "1Gi"}}}]),
                "Burstable",
                750,
            ),
            (json!([{"name": "a", "resources": {"requests": {"cpu": "1"}}}]), "Burstable", 999),
            (
                json!([{"name": "a", "resources": {"limits": full}}, {"name": "b"}]),
                "Burstable",
                750,
            ),
        ];
        for (containers, wanted, score) in cases {
            let pod = pod(containers.clone());
            assert_eq!(class(&pod), wanted, "{containers}");
            let resources = container_resources(&pod, &pod.spec.containers[0], 4 << 30);
            assert_eq!(resources.oom_score_adj, Some(score), "{containers}");
        }
    }

    #[test]
    fn a_sidecar_is_not_killed_first() {
        let spec = json!({
            "initContainers": [{"name": "init"}, {"name": "side", "restartPolicy": "Always"}],
            "containers": [{"name": "a", "resources": {"requests": {"memory": "1Gi"}}}],
        });
        let pod: Pod = serde_json::from_value(json!({"spec": spec})).expect("a pod");
        let scores = [0, 1].map(|at| oom_score(&pod, &pod.spec.init_containers[at], 4 << 30));
        assert_eq!(scores, [999, 750]);
    }

    #[test]
    fn cgroup_values_are_upstreams() {
        let pod = pod(json!([
            {"name": "a", "resources": {"limits": {"cpu": "250m", "memory": "64Mi"}}},
            {"name": "b", "resources": {"limits": {"cpu": "5m"}}}
        ]));
        let [a, b] = [0, 1].map(|i| container_resources(&pod, &pod.spec.containers[i], 1 << 30));
        assert_eq!(
            (a.cpu_shares, a.cpu_quota, a.memory_limit_bytes),
            (Some(256), Some(25_000), Some(64 << 20))
        );
        assert_eq!((b.cpu_shares, b.cpu_quota, b.memory_limit_bytes), (Some(5), Some(1_000), None));
        let all = pod_resources(&pod);
        assert_eq!((all.cpu_quota, all.memory_limit_bytes), (Some(25_500), None));
    }

    #[test]
    fn resources_of_the_pod_take_precedence() {
        let pod = |resources: serde_json::Value| -> Pod {
            let containers = json!([
                {"name": "a", "resources": {"requests": {"memory": "1Gi"}, "limits": {"cpu": "100m"}}},
                {"name": "b"}
            ]);
            serde_json::from_value(
                json!({"spec": {"resources": resources, "containers": containers}}),
            )
            .expect("a pod")
        };
        let limited = pod(
            json!({"limits": {"cpu": "1", "memory": "2Gi"}, "requests": {"cpu": "1", "memory": "2Gi"}}),
        );
        assert_eq!(class(&limited), "Guaranteed");
        let all = pod_resources(&limited);
        assert_eq!(
            (all.cpu_shares, all.cpu_quota, all.memory_limit_bytes),
            (Some(1024), Some(100_000), Some(2 << 30))
        );
        let [a, b] =
            [0, 1].map(|i| container_resources(&limited, &limited.spec.containers[i], 8 << 30));
        assert_eq!((a.cpu_quota, a.memory_limit_bytes), (Some(10_000), Some(2 << 30)));
        assert_eq!((b.cpu_quota, b.memory_limit_bytes), (Some(100_000), Some(2 << 30)));

        // Requests that are left out are the containers' or, without any, the limit.
        let burstable = pod(json!({"limits": {"memory": "4Gi"}}));
        assert_eq!(class(&burstable), "Burstable");
        assert_eq!(pod_request(&burstable, "memory"), Some(1 << 30));
        // Half of the pod's request that no container has claimed counts for each.
        let spare = pod(json!({"requests": {"memory": "3Gi"}}));
        let score = |i: usize| {
            container_resources(&spare, &spare.spec.containers[i], 8 << 30).oom_score_adj
        };
        assert_eq!((score(0), score(1)), (Some(750), Some(875)));
    }

    #[test]
    fn resource_fields_round_up_and_fall_back_to_the_node() {
        let pod = pod(
            json!([{"name": "a", "resources": {"limits": {"cpu": "1500m"}, "requests": {"memory": "100"}}}]),
        );
        let node = BTreeMap::from([("memory".to_owned(), "2Gi".to_owned())]);
        let cases = [
            ("limits.cpu", None, Some("2")),
            ("limits.cpu", Some("1m"), Some("1500")),
            ("limits.memory", Some("1Mi"), Some("2048")),
            ("requests.memory", None, Some("100")),
            ("requests.cpu", Some("1m"), Some("1500")),
            ("requests.storage", None, Some("0")),
            ("weather.cpu", None, None),
        ];
        for (resource, divisor, wanted) in cases {
            let got = resource_field(&pod.spec.containers[0], resource, divisor, &node);
            assert_eq!(got.as_deref(), wanted, "{resource} {divisor:?}");
        }
    }
}
