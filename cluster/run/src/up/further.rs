//! The preparation of further nodes, which are attached to the first node's pod network.

use anyhow::Context;
use local::nodes::Roster;
use run_isolated::{FirstNetwork, FurtherNodes};

use super::control_plane::ControlPlane;
use super::directory::DataDir;
use crate::node::pod_network;
use crate::traces::PodNetwork;

/// Completes and writes the roster for `--nodes wanted`. On failure the first node's network is released.
pub async fn settle(
    roster: Roster,
    wanted: u32,
    data_dir: &DataDir,
    cluster: &ControlPlane,
) -> anyhow::Result<Roster> {
    if wanted <= 1 && roster.further.is_empty() {
        return Ok(roster);
    }
    let network = first_network(data_dir)?;
    let admin = cluster.admin();
    let outcome =
        FurtherNodes::settle(roster, wanted, data_dir.path(), admin, &cluster.name, &network).await;
    if outcome.is_err() {
        pod_network::release(&network.names).await;
    }
    outcome
}

pub fn first_network(data_dir: &DataDir) -> anyhow::Result<FirstNetwork> {
    let network = PodNetwork::read(&data_dir.runtime())?.context("the pods have no network")?;
    Ok(FirstNetwork {
        names: network.names(),
        ranges: network.ranges(),
        pod_cidr: network.pod_cidr,
        directory: network.directory,
    })
}
