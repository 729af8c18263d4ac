//! The API's part in a change of the host's address: the endpoint of the Service `kubernetes`.

use std::net::{IpAddr, SocketAddr};
use std::path::Path;

use client::{EventRecorder, EventType};
use run_process::supervisor::Stage;

use super::announce;
use super::control_plane::ControlPlane;
use crate::traces::PodNetwork;

pub fn follow(stage: &Stage, cluster: &ControlPlane, runtime_dir: &Path, events: EventRecorder) {
    let (mut host, mut current) = (cluster.host.clone(), cluster.node_address);
    let node = announce::node_reference(&cluster.name);
    let (apiserver, port) = (cluster.apiserver.clone(), cluster.port);
    let network = PodNetwork::read(runtime_dir).ok().flatten();
    let bridge = network.map(|network| IpAddr::V4(network::ipam::gateway(network.pod_cidr)));
    stage.vital("address", |stop| {
        stop.run_until_cancelled_owned(async move {
            while let Ok(new) =
                host.wait_for(|now| now.address != current).await.map(|now| now.address)
            {
                // Loopback is no endpoint, and the bridge is there without any network.
                let endpoint = bridge.filter(|_| new.is_loopback()).unwrap_or(new);
                apiserver.advertise(SocketAddr::new(endpoint, port));
                // The node of a closed cluster gets its bridge's address during its first start.
                if !current.is_loopback() || Some(new) != bridge {
                    let message = format!("the node's address has changed from {current} to {new}");
                    events.event_about(node.clone(), EventType::Normal, "AddressChanged", message);
                }
                current = new;
            }
        })
    });
}
