//! DNS of `coracle up`: on the address of the pods' bridge, behind the Service `kube-dns`.

use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

use dns::addon::{DOMAIN, Placement, Publication, Replicas};
use kubelet_lite::ClusterDns;
use run_data_plane::Dns;
use settings::cluster::Settings;
use settings::k3s_host::K3sServer;
use tokio::time::timeout;

use super::control_plane::ControlPlane;
use crate::node::dns_service;
use crate::node::plan::NodePlan;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

/// The DNS of a node with real containers: what its kubelet tells pods, and what its data plane serves.
pub async fn plan(
    options: &Settings,
    cluster: &ControlPlane,
    node: &NodePlan,
) -> Option<(ClusterDns, Dns)> {
    let pod_cidr = node.pod_cidr.split(',').next()?.parse().ok().filter(|_| node.is_real)?;
    let address = network::ipam::gateway(pod_cidr);
    let present = present(cluster).await;
    let usual = ClusterDns { address: cluster.dns_address.into(), domain: DOMAIN.to_owned() };
    let for_pods = options.parts.kubelet.dns(Some(present.clone().unwrap_or(usual)))?;
    // An address outside of the Services' range is that of a cache on the node, which asks the Service.
    let service_address = match for_pods.address {
        IpAddr::V4(chosen) if options.service_ranges.v4().contains(&chosen) => chosen,
        IpAddr::V4(_) | IpAddr::V6(_) => cluster.dns_address,
    };
    if let Some(ClusterDns { address, domain }) = present
        && (domain != for_pods.domain
            || address != for_pods.address && for_pods.address == service_address)
    {
        tracing::warn!(
            "the cluster's DNS was created with {address} and the domain {domain}; to have it follow --cluster-dns and \
             --cluster-domain, run `kubectl -n kube-system delete configmap/coredns service/kube-dns`"
        );
    }
    let alone = || only_replica(options, cluster, node.name.clone(), address);
    let publication = Publication {
        writer: cluster.admin(),
        node_name: node.name.clone(),
        replicas: options.host.dns_replicas.clone().unwrap_or_else(alone),
        service_address,
        domain: for_pods.domain.clone(),
        is_host_local: network::node_netns::is_separate(),
        has_node_hosts: options.record.values.part::<K3sServer>().is_ok_and(|k3s| k3s.is_used()),
    };
    // The cluster's readiness does not wait for the Service.
    let publication = Some((publication, cluster.ready.clone()));
    let placement = if options.has_dns_at_node() && network::reach::is_closed() {
        Placement::Moved
    } else if options.has_dns_at_node() {
        Placement::Open
    } else {
        dns_service::placement(&options.network)
    };
    let resolv_conf = options.parts.kubelet.resolv_conf.as_deref().map(Into::into);
    let server = Dns { domain: for_pods.domain.clone(), resolv_conf, placement, publication };
    Some((for_pods, server))
}

/// The endpoint of a cluster without other servers. At the node's address, it follows that address.
fn only_replica(
    options: &Settings,
    cluster: &ControlPlane,
    name: String,
    bridge: Ipv4Addr,
) -> Replicas {
    let first = options.dns_endpoint(cluster.node_address, bridge);
    let (sender, replicas) = tokio::sync::watch::channel(vec![(name.clone(), first)]);
    if options.has_dns_at_node() {
        let options = options.clone();
        let mut host = cluster.host.clone();
        // Ends with the watch of the host.
        base::task::spawn(async move {
            while host.changed().await.is_ok() {
                let address = options.dns_endpoint(host.borrow().address, bridge);
                sender.send_replace(vec![(name.clone(), address)]);
            }
        });
    }
    replicas
}

/// The DNS that an earlier start or another server has made.
async fn present(cluster: &ControlPlane) -> Option<ClusterDns> {
    let reason = match timeout(REQUEST_TIMEOUT, dns_service::get(&cluster.admin())).await {
        Ok(Ok(service)) => return dns_service::settings(&service),
        Ok(Err(kube::Error::Api(status))) if status.code == 404 => return None,
        Ok(Err(error)) => client::readable(&error),
        Err(elapsed) => elapsed.to_string(),
    };
    tracing::warn!(
        "cannot read the Service kube-dns, so the flags alone tell pods of DNS: {reason}"
    );
    None
}
