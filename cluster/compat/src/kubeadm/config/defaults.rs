//! Default documents, which a file's are merged into.

use serde_json::{Value, json};

use super::Role;
use super::file::VERSION;
use super::migrate::COMPONENTS;

/// Place of the cluster's authority on a stock node.
pub const CLIENT_CA_FILE: &str = "/etc/kubernetes/pki/ca.crt";

pub const SERVICE_SUBNET: &str = "10.96.0.0/12";

/// A node has the authority in its own directory, and follows its rollover.
pub fn forget_client_ca(kubelet: &mut Value) {
    if objects::fields::text(kubelet, "authentication.x509.clientCAFile") == CLIENT_CA_FILE {
        kubelet["authentication"]["x509"] = json!({});
    }
}

pub fn node(role: Role) -> Value {
    json!({"apiVersion": VERSION, "kind": role.kind(), "timeouts": {
        "controlPlaneComponentHealthCheck": "4m0s", "discovery": "5m0s",
        "kubernetesAPICall": "1m0s", "tlsBootstrap": "5m0s",
    }})
}

pub fn cluster() -> Value {
    json!({
        "apiVersion": VERSION,
        "kind": "ClusterConfiguration",
        "caCertificateValidityPeriod": "87600h0m0s",
        "certificateValidityPeriod": "8760h0m0s",
        "clusterName": "kubernetes",
        "encryptionAlgorithm": "ECDSA-P256",
        "kubernetesVersion": apiserver::GIT_VERSION.split('+').next(),
        "networking": {"dnsDomain": "cluster.local", "serviceSubnet": SERVICE_SUBNET},
    })
}

/// kubeadm's, with serving certificates from the cluster: its API server verifies kubelets.
pub fn kubelet() -> Value {
    let [(kind, version), _] = COMPONENTS;
    json!({
        "apiVersion": version,
        "kind": kind,
        "authentication": {"x509": {"clientCAFile": CLIENT_CA_FILE}},
        "clusterDomain": "cluster.local",
        "rotateCertificates": true,
        "serverTLSBootstrap": true,
    })
}
