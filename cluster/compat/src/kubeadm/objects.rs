//! The objects that kubeadm keeps in a cluster, under its names.

use anyhow::Context;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use objects::fields::{items, text};
use run_admin::bootstrap_token::{DEFAULT_GROUP, Token, USAGES, expiration, set_usages};
use serde_json::{Value, json};

use super::config::{Configuration, texts, yaml};

const CONTROL_PLANE: &str = "node-role.kubernetes.io/control-plane";

fn config_map(namespace: &str, name: &str, key: &str, document: &Value) -> Value {
    json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"namespace": namespace, "name": name},
        "data": {key: yaml(document)}})
}

/// The object, after a Role and a RoleBinding with which `groups` read it.
pub fn readable(object: Value, role: &str, groups: &[&str]) -> [Value; 3] {
    let version = "rbac.authorization.k8s.io/v1";
    let metadata = json!({"namespace": object["metadata"]["namespace"], "name": role});
    let rule = json!({"apiGroups": [""], "verbs": ["get"], "resourceNames": [object["metadata"]["name"]],
        "resources": [text(&object, "kind").to_lowercase() + "s"]});
    let subjects: Value =
        groups.iter().map(|name| json!({"kind": "Group", "name": name})).collect();
    [
        json!({"apiVersion": version, "kind": "Role", "metadata": metadata, "rules": [rule]}),
        json!({"apiVersion": version, "kind": "RoleBinding", "metadata": metadata, "subjects": subjects,
            "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": role}}),
        object,
    ]
}

pub fn configuration(config: &Configuration) -> Vec<Value> {
    let maps = [
        ("kubeadm-config", "ClusterConfiguration", &config.cluster, "kubeadm:nodes-kubeadm-config"),
        ("kubelet-config", "kubelet", &config.kubelet, "kubeadm:kubelet-config"),
        ("kube-proxy", "config.conf", &config.proxy, "kube-proxy"),
    ];
    let given = maps.into_iter().filter(|(_, _, document, _)| !document.is_null());
    given
        .flat_map(|(name, key, document, role)| {
            readable(
                config_map("kube-system", name, key, document),
                role,
                &["system:bootstrappers", "system:nodes"],
            )
        })
        .collect()
}

pub fn cluster_info(server: &str, authorities: &str) -> [Value; 3] {
    let cluster =
        json!({"server": server, "certificate-authority-data": STANDARD.encode(authorities)});
    let kubeconfig = json!({"apiVersion": "v1", "kind": "Config", "clusters": [{"name": "", "cluster": cluster}]});
    let mut map = config_map("kube-public", "cluster-info", "kubeconfig", &kubeconfig);
    map["metadata"]["annotations"][controller_manager::FOLLOWS_AUTHORITY] = "true".into();
    readable(
        map,
        "kubeadm:bootstrap-signer-clusterinfo",
        &["system:unauthenticated", "system:authenticated"],
    )
}

/// `kubeadm join` looks for a node of its name first.
pub fn node_readers() -> [Value; 2] {
    let (version, name) = ("rbac.authorization.k8s.io/v1", "kubeadm:get-nodes");
    [
        json!({"apiVersion": version, "kind": "ClusterRole", "metadata": {"name": name},
            "rules": [{"apiGroups": [""], "resources": ["nodes"], "verbs": ["get"]}]}),
        json!({"apiVersion": version, "kind": "ClusterRoleBinding", "metadata": {"name": name},
            "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": name},
            "subjects": [{"kind": "Group", "name": "system:bootstrappers"}]}),
    ]
}

/// The Secret of an entry of `bootstrapTokens`.
pub fn token(entry: &Value) -> anyhow::Result<(Token, Value)> {
    let given = |field| entry[field].as_str().filter(|text| !text.is_empty());
    let token = given("token")
        .map_or_else(|| Ok(Token::random()), Token::parse)
        .map_err(anyhow::Error::msg)?;
    let ttl = base::duration::parse(given("ttl").unwrap_or("24h")).unwrap_or_default();
    let end = given("expires")
        .map(str::to_owned)
        .or(expiration(ttl).context("bootstrapTokens: ttl is too long")?);
    let list = |field, default: &[&str]| -> Vec<String> {
        let list = if entry[field].is_null() { default.to_vec() } else { texts(entry, field) };
        list.into_iter().map(str::to_owned).collect()
    };
    let mut secret =
        token.to_secret(end.as_deref(), &list("groups", &[DEFAULT_GROUP]), given("description"));
    set_usages(&mut secret, &list("usages", &USAGES));
    Ok((token, secret))
}

/// The patch of a server's Node. Taints of the configuration replace the default one; the node registers
/// with those.
pub fn control_plane_marks(config: &Configuration, node: &Value) -> Value {
    let mut taints = items(node, "spec.taints").to_vec();
    if config.node["nodeRegistration"]["taints"].is_null()
        && !taints.iter().any(|taint| taint["key"] == CONTROL_PLANE)
    {
        taints.push(json!({"key": CONTROL_PLANE, "effect": "NoSchedule"}));
    }
    json!({"spec": {"taints": taints}, "metadata": {"labels": {CONTROL_PLANE: ""},
        "resourceVersion": node["metadata"]["resourceVersion"]}})
}
