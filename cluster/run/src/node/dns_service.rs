//! The Service `kube-dns`, from which every node learns the address and the domain of the cluster's DNS.

use kube::Client;
use kube::api::{GetParams, Request};
use kubelet_lite::ClusterDns;
use serde_json::Value;

pub async fn get(client: &Client) -> kube::Result<Value> {
    let request = Request::new("/api/v1/namespaces/kube-system/services")
        .get("kube-dns", &GetParams::default());
    client.request(request.map_err(kube::Error::BuildRequest)?).await
}

/// Services of earlier releases, and of other control planes, do not tell it.
pub fn domain(service: &Value) -> &str {
    let told = service["metadata"]["annotations"][dns::addon::DOMAIN_ANNOTATION].as_str();
    told.unwrap_or(dns::addon::DOMAIN)
}

pub fn settings(service: &Value) -> Option<ClusterDns> {
    let address = service["spec"]["clusterIP"].as_str()?.parse().ok()?;
    Some(ClusterDns { address, domain: domain(service).to_owned() })
}
