//! DNS of `coracle up`: on the address of the pods' bridge, behind the Service `kube-dns`.

use kubelet_lite::ClusterDns;
use objects::Identity;

use super::control_plane::ControlPlane;
use crate::node::plan::NodePlan;
use crate::supervisor::Stage;

/// Serves DNS on a node with real containers, and returns what its kubelet tells pods. The server starts
/// after the cluster is ready, which does not wait for it.
pub fn start(
    stage: &Stage,
    cluster: &ControlPlane,
    node: &NodePlan,
    replicas: Option<dns::addon::Replicas>,
) -> Option<ClusterDns> {
    let pod_cidr = node.pod_cidr.split(',').next()?.parse().ok().filter(|_| node.is_real)?;
    let address = network::ipam::gateway(pod_cidr);
    let alone = || tokio::sync::watch::channel(vec![(node.name.clone(), address)]).1;
    let config = dns::addon::Config {
        reader: (cluster.connector)(Identity::service_account("kube-system", "coredns")),
        writer: cluster.admin(),
        node_name: node.name.clone(),
        address,
        replicas: replicas.unwrap_or_else(alone),
        service_address: cluster.dns_address,
        is_host_local: network::node_netns::is_separate(),
        open_socket: network::node_netns::open,
    };
    stage.part("dns", (cluster.ready.clone(), config), async |(ready, config), stop| {
        if stop.run_until_cancelled(ready.cancelled()).await.is_some() {
            dns::addon::run(config, stop).await;
        }
    });
    Some(ClusterDns { address: cluster.dns_address.into(), domain: dns::addon::DOMAIN.to_owned() })
}
