//! The requests that Coracle makes as a cluster's administrator: it applies manifests, issues bootstrap tokens, and
//! marks and deletes Nodes.
//!
//! Each function takes a client, so it works alike with an API server in this process and with one behind HTTPS.

pub mod bootstrap_token;
pub mod manifests;
pub mod node_objects;

/// The path of the EndpointSlice that lists the API servers.
pub const API_ENDPOINTS: &str =
    "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices/kubernetes";
