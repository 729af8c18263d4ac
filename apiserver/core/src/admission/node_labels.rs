//! The labels that a kubelet cannot give its node, because workloads are steered by them.

use base::order::CollectOrdered;
use objects::fields::{ensure, entry, map, text};
use serde_json::Value;

/// Labels under kubernetes.io that describe a machine.
const OF_KUBELETS: [&str; 10] = [
    "beta.kubernetes.io/arch",
    "beta.kubernetes.io/instance-type",
    "beta.kubernetes.io/os",
    "failure-domain.beta.kubernetes.io/region",
    "failure-domain.beta.kubernetes.io/zone",
    "kubernetes.io/arch",
    "kubernetes.io/hostname",
    "kubernetes.io/os",
    "topology.kubernetes.io/region",
    "topology.kubernetes.io/zone",
];

fn is_under(key: &str, domain: &str) -> bool {
    let before = key.split_once('/').and_then(|(prefix, _)| prefix.strip_suffix(domain));
    before.is_some_and(|before| before.is_empty() || before.ends_with('.'))
}

fn is_reserved(key: &str) -> bool {
    (is_under(key, "kubernetes.io") || is_under(key, "k8s.io"))
        && !is_under(key, "kubelet.kubernetes.io")
        && !is_under(key, "node.kubernetes.io")
        && !OF_KUBELETS.contains(&key)
}

fn label<'a>(node: &'a Value, key: &str) -> Option<&'a str> {
    entry(node, "metadata.labels", key)
}

/// Reserved labels that differ between `new` and `old`, sorted.
pub fn reserved_changes(new: &Value, old: &Value) -> Vec<String> {
    let keys = [new, old]
        .into_iter()
        .filter_map(|node| map(node, "metadata.labels"))
        .flat_map(|labels| labels.keys());
    let changed = keys.filter(|key| is_reserved(key) && label(new, key) != label(old, key));
    changed.collect_set().into_iter().cloned().collect()
}

/// Undoes the reserved labels that a kubelet of Coracle sets, and returns their keys. Earlier servers
/// accepted them, so a refusal would keep nodes with such `--node-labels` from registering.
pub fn drop_reserved(new: &mut Value, old: &Value) -> Vec<String> {
    if !text(new, "status.nodeInfo.kubeletVersion").contains("coracle") {
        return Vec::new();
    }
    let mut keys = reserved_changes(new, old);
    keys.retain(|key| {
        label(new, key).is_some() && !is_under(key, "node-restriction.kubernetes.io")
    });
    for key in &keys {
        let Some(labels) = ensure(new, "metadata.labels") else { break };
        labels.remove(key);
        labels.extend(label(old, key).map(|value| (key.clone(), value.into())));
    }
    keys
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn kubernetes_domains_are_reserved_but_for_the_kubelets() {
        for key in [
            "node-role.kubernetes.io/worker",
            "kubernetes.io/role",
            "a.k8s.io/b",
            "xnode.kubernetes.io/a",
        ] {
            assert!(is_reserved(key), "{key}");
        }
        for key in ["kubernetes.io", "kubernetes.io/os", "a.node.kubernetes.io/b", "x-k8s.io/a"] {
            assert!(!is_reserved(key), "{key}");
        }
    }

    #[test]
    fn our_kubelets_keep_the_labels_they_have_and_gain_none() {
        let old = json!({"metadata": {"labels": {"k8s.io/kept": "1", "k8s.io/changed": "1"}}});
        for (version, left) in [("v1.37.0+coracle", 0), ("v1.37.0", 2)] {
            let mut new = json!({"status": {"nodeInfo": {"kubeletVersion": version}},
                "metadata": {"labels": {"k8s.io/kept": "1", "k8s.io/changed": "2", "k8s.io/new": ""}}});
            drop_reserved(&mut new, &old);
            assert_eq!(reserved_changes(&new, &old).len(), left);
        }
    }
}
