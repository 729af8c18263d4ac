//! Conversion of earlier versions, back to the MasterConfiguration of old walk-throughs.

use anyhow::{bail, ensure};
use objects::fields::{at_mut, has, text};
use serde_json::{Value, json};

use super::file::{VERSION, set, texts};

const EARLIER: [&str; 6] = ["v1alpha1", "v1alpha2", "v1alpha3", "v1beta1", "v1beta2", "v1beta3"];

/// Former paths, with today's.
const MOVED: [(&str, &str); 27] = [
    ("api.controlPlaneEndpoint", "controlPlaneEndpoint"),
    ("api", "localAPIEndpoint"),
    ("apiEndpoint", "localAPIEndpoint"),
    ("apiServer.timeoutForControlPlane", "timeouts.controlPlaneComponentHealthCheck"),
    ("apiServerCertSANs", "apiServer.certSANs"),
    ("apiServerExtraArgs", "apiServer.extraArgs"),
    ("apiServerExtraVolumes", "apiServer.extraVolumes"),
    ("controllerManagerExtraArgs", "controllerManager.extraArgs"),
    ("criSocket", "nodeRegistration.criSocket"),
    ("discovery.timeout", "timeouts.discovery"),
    ("etcd.caFile", "etcd.external.caFile"),
    ("etcd.certFile", "etcd.external.certFile"),
    ("etcd.dataDir", "etcd.local.dataDir"),
    ("etcd.endpoints", "etcd.external.endpoints"),
    ("etcd.extraArgs", "etcd.local.extraArgs"),
    ("etcd.keyFile", "etcd.external.keyFile"),
    ("etcd.peerCertSANs", "etcd.local.peerCertSANs"),
    ("etcd.serverCertSANs", "etcd.local.serverCertSANs"),
    ("imagePullPolicy", "nodeRegistration.imagePullPolicy"),
    ("kubeProxy.config", "KubeProxyConfiguration"),
    ("kubeletConfiguration.baseConfig", "KubeletConfiguration"),
    ("nodeName", "nodeRegistration.name"),
    ("schedulerExtraArgs", "scheduler.extraArgs"),
    ("token", "bootstrapTokens.token"),
    ("tokenGroups", "bootstrapTokens.groups"),
    ("tokenTTL", "bootstrapTokens.ttl"),
    ("tokenUsages", "bootstrapTokens.usages"),
];

/// Maps of flags, which are lists now.
const FLAG_MAPS: [&str; 5] = [
    "apiServer.extraArgs",
    "controllerManager.extraArgs",
    "etcd.local.extraArgs",
    "nodeRegistration.kubeletExtraArgs",
    "scheduler.extraArgs",
];

pub const COMPONENTS: [(&str, &str); 2] = [
    ("KubeletConfiguration", "kubelet.config.k8s.io/v1beta1"),
    ("KubeProxyConfiguration", "kubeproxy.config.k8s.io/v1alpha1"),
];

pub fn to_current(mut document: Value) -> anyhow::Result<Vec<Value>> {
    let (kind, version) = (text(&document, "kind").to_owned(), text(&document, "apiVersion"));
    let current =
        COMPONENTS.iter().find(|(name, _)| *name == kind).map_or(VERSION, |(_, version)| version);
    if version == current {
        return Ok(vec![document]);
    }
    let is_earlier =
        version.strip_prefix("kubeadm.k8s.io/").is_some_and(|version| EARLIER.contains(&version));
    ensure!(
        is_earlier && current == VERSION,
        "{kind}: apiVersion {current} is expected, not {version:?}"
    );
    if kind == "NodeConfiguration" {
        bail!(
            "NodeConfiguration is JoinConfiguration now; `config print join-defaults` prints one"
        );
    }
    document["apiVersion"] = VERSION.into();
    move_fields(&mut document);
    FLAG_MAPS.iter().for_each(|path| list_flags(&mut document, path));
    Ok(if kind == "MasterConfiguration" { split_master(document) } else { vec![document] })
}

fn move_fields(document: &mut Value) {
    for (old, new) in MOVED {
        let value = take(document, old);
        if value != "" {
            set(document, new, value);
        }
    }
    if has(document, "authorizationModes") {
        let modes = texts(&take(document, "authorizationModes"), "").join(",");
        set(document, "apiServer.extraArgs.authorization-mode", modes.into());
    }
    if take(document, "noTaintMaster") == true {
        set(document, "nodeRegistration.taints", json!([]));
    }
    if text(document, "dns.type") == "CoreDNS" {
        take(document, "dns.type");
    }
    if has(document, "etcd.external.endpoints") {
        take(document, "etcd.local.dataDir");
    }
    if document["bootstrapTokens"].is_object() {
        document["bootstrapTokens"] = json!([take(document, "bootstrapTokens")]);
    }
}

fn list_flags(document: &mut Value, path: &str) {
    let Some(flags) = at_mut(document, path) else { return };
    let Some(by_name) = flags.as_object() else { return };
    let as_text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    *flags = by_name
        .iter()
        .map(|(name, value)| json!({"name": name, "value": as_text(value)}))
        .collect();
}

fn split_master(mut cluster: Value) -> Vec<Value> {
    cluster["kind"] = "ClusterConfiguration".into();
    let mut init = json!({"apiVersion": VERSION, "kind": "InitConfiguration"});
    for field in ["bootstrapTokens", "localAPIEndpoint", "nodeRegistration"] {
        set(&mut init, field, take(&mut cluster, field));
    }
    let components = COMPONENTS.map(|(kind, version)| {
        let fields = take(&mut cluster, kind);
        fields
            .is_object()
            .then(|| objects::patch::merge(&fields, &json!({"apiVersion": version, "kind": kind})))
    });
    [init, cluster].into_iter().chain(components.into_iter().flatten()).collect()
}

/// The timeout of the control plane has moved from the cluster's document to that of `init`.
pub fn move_timeout(documents: &mut Vec<Value>) {
    let cluster = documents.iter_mut().find(|document| document["kind"] == "ClusterConfiguration");
    let Some(timeouts @ Value::Object(_)) = cluster.map(|cluster| take(cluster, "timeouts")) else {
        return;
    };
    match documents.iter_mut().find(|document| document["kind"] == "InitConfiguration") {
        Some(init) => set(init, "timeouts", timeouts),
        None => documents.push(
            json!({"apiVersion": VERSION, "kind": "InitConfiguration", "timeouts": timeouts}),
        ),
    }
}

/// Removes a field, and the objects that it leaves empty.
pub fn take(document: &mut Value, path: &str) -> Value {
    let Some(fields) = document.as_object_mut() else { return Value::Null };
    let Some((first, rest)) = path.split_once('.') else {
        return fields.remove(path).unwrap_or_default();
    };
    let taken = fields.get_mut(first).map(|inner| take(inner, rest)).unwrap_or_default();
    if !taken.is_null() && fields[first] == json!({}) {
        fields.remove(first);
    }
    taken
}
