//! DNS of `coracle up`: on the address of the pods' bridge, behind the Service `kube-dns`.

use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use std::time::Duration;

use dns::addon::{DOMAIN, State};
use kubelet_lite::ClusterDns;
use kubelet_lite::built_in::Port;
use objects::Identity;
use settings::cluster::Settings;
use tokio::time::timeout;

use super::control_plane::ControlPlane;
use crate::built_in::{DNS, Report};
use crate::node::dns_service;
use crate::node::plan::NodePlan;
use crate::supervisor::Stage;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

/// Serves DNS on a node with real containers, and returns what its kubelet tells pods. The server starts
/// after the cluster is ready, which does not wait for it.
pub async fn start(
    stage: &Stage,
    options: &Settings,
    cluster: &ControlPlane,
    node: &NodePlan,
) -> Option<ClusterDns> {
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
    let alone = || tokio::sync::watch::channel(vec![(node.name.clone(), address)]).1;
    let board = cluster.board.clone();
    let config = dns::addon::Config {
        reader: (cluster.connector)(Identity::service_account("kube-system", "coredns")),
        writer: cluster.admin(),
        node_name: node.name.clone(),
        address,
        replicas: options.host.dns_replicas.clone().unwrap_or_else(alone),
        service_address,
        domain: for_pods.domain.clone(),
        is_host_local: network::node_netns::is_separate(),
        open_socket: network::node_netns::open,
        report: Arc::new(move |state| board.report(&DNS, report(state, address))),
    };
    stage.part("dns", (cluster.ready.clone(), config), async |(ready, config), stop| {
        if stop.run_until_cancelled(ready.cancelled()).await.is_some() {
            dns::addon::run(config, stop).await;
        }
    });
    Some(for_pods)
}

/// The DNS that an earlier start or another server has made.
async fn present(cluster: &ControlPlane) -> Option<ClusterDns> {
    let reason = match timeout(REQUEST_TIMEOUT, dns_service::get(&cluster.admin())).await {
        Ok(Ok(service)) => return dns_service::settings(&service),
        Ok(Err(kube::Error::Api(status))) if status.code == 404 => return None,
        Ok(Err(error)) => error.to_string(),
        Err(elapsed) => elapsed.to_string(),
    };
    tracing::warn!(
        "cannot read the Service kube-dns, so the flags alone tell pods of DNS: {reason}"
    );
    None
}

/// The pod has the address at which the server listens, so that a Service which selects it reaches it.
fn report(state: State, address: Ipv4Addr) -> Report {
    let ports = [
        state.port.map(|number| Port { name: "dns", protocol: "UDP", number }),
        state.port.map(|number| Port::tcp("dns-tcp", number)),
        state.metrics_port.map(|number| Port::tcp("metrics", number)),
    ];
    Report {
        ports: ports.into_iter().flatten().collect(),
        address: Some(address.into()),
        is_ready: Some(state.is_ready),
        is_replaced: state.is_handed_over,
    }
}
