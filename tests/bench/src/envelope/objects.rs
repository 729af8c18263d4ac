//! The objects of the load. Pure.

use serde_json::{Value, json};

/// As upstream's test: a namespace for each hundred nodes of 30 pods.
const PODS_PER_NAMESPACE: usize = 3000;
/// Replicas of the Deployments. The big and the medium ones have a quarter of the pods each.
const BIG: usize = 250;
const MEDIUM: usize = 30;
pub const SMALL: usize = 5;

#[derive(Clone)]
pub struct Deployment {
    pub namespace: String,
    pub name: String,
    pub replicas: usize,
    pub has_service: bool,
}

/// Deployments with exactly so many pods, by namespace.
pub fn plan(pods: usize) -> Vec<Deployment> {
    let mut all = Vec::new();
    for (namespace, before) in (0..pods).step_by(PODS_PER_NAMESPACE).enumerate() {
        let own = (pods - before).min(PODS_PER_NAMESPACE);
        let mut sizes = [vec![BIG; own / 4 / BIG], vec![MEDIUM; own / 4 / MEDIUM]].concat();
        let rest = own - sizes.iter().sum::<usize>();
        sizes.extend((0..rest).step_by(SMALL).map(|before| (rest - before).min(SMALL)));
        all.extend(sizes.into_iter().enumerate().map(|(number, replicas)| Deployment {
            namespace: format!("load-{namespace}"),
            name: format!("app-{number}"),
            replicas,
            has_service: number % 2 == 0,
        }));
    }
    all
}

pub fn namespaces(deployments: &[Deployment]) -> Vec<&str> {
    let mut names: Vec<&str> = deployments.iter().map(|one| one.namespace.as_str()).collect();
    names.dedup();
    names
}

pub fn deployments_path(namespace: &str) -> String {
    format!("/apis/apps/v1/namespaces/{namespace}/deployments")
}

pub fn pods_path(namespace: &str) -> String {
    format!("/api/v1/namespaces/{namespace}/pods")
}

pub fn pod_spec() -> Value {
    let resources = json!({"requests": {"cpu": "5m", "memory": "10M"}});
    json!({"containers": [{"name": "app", "image": "registry.k8s.io/pause:3.10", "resources": resources}]})
}

impl Deployment {
    pub fn path(&self) -> String {
        format!("{}/{}", deployments_path(&self.namespace), self.name)
    }

    pub fn object(&self) -> Value {
        let labels = json!({"group": "load", "name": self.name});
        json!({
            "apiVersion": "apps/v1", "kind": "Deployment",
            "metadata": {"name": self.name, "labels": labels},
            "spec": {
                "replicas": self.replicas,
                "selector": {"matchLabels": {"name": self.name}},
                "template": {"metadata": {"labels": labels}, "spec": pod_spec()},
            },
        })
    }

    pub fn service(&self) -> Value {
        json!({
            "apiVersion": "v1", "kind": "Service", "metadata": {"name": self.name},
            "spec": {"selector": {"name": self.name}, "ports": [{"port": 80}]},
        })
    }

    /// The body of an apply that replaces all pods.
    pub fn update(&self, number: u32) -> Value {
        json!({
            "apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": self.name},
            "spec": {"template": {"metadata": {"annotations": {"update": number.to_string()}}}},
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_plan_has_the_pods_in_the_sizes_of_upstream() {
        for pods in [5, 7, 3001, 10_000, 150_000] {
            assert_eq!(plan(pods).iter().map(|one| one.replicas).sum::<usize>(), pods);
        }
        let all = plan(150_000);
        let count = |size| all.iter().filter(|one| one.replicas == size).count();
        assert_eq!([BIG, MEDIUM, SMALL].map(count), [150, 1250, 15_000]);
        assert_eq!(namespaces(&all).len(), 50);
    }
}
