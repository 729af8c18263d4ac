//! The choice of the ranges of Service addresses at a start.

use std::path::Path;

use anyhow::{Context, bail};
use apiserver::ServiceRanges;
use kubelet_lite::RuntimeKind;
use local::exit::Usage;
use network::cidr::{self, DEFAULT_CLUSTER_CIDR, overlaps};
use network::{isolation, needed};

use super::kept_ranges::{FLAG, SERVICE_CIDR, read, write};
use super::options::Settings;

/// A range for a new cluster whose default one would hide machines from this host. Servers keep the default,
/// because all of a cluster must agree on it before they join.
fn choose(options: &Settings, data_dir: &Path) -> anyhow::Result<Option<ServiceRanges>> {
    let is_new = !local::data_dir::store_path(data_dir).exists() && !options.etcd.is_external();
    if !is_new || options.is_simulated() || options.host.is_server {
        return Ok(None);
    }
    let routes = cidr::foreign_routes().context("cannot read this host's routes")?;
    let pods = options.parts.controllers.cluster_cidr.map(|pods| pods.ipv4);
    let mut taken = Vec::from_iter(routes.iter().map(|route| route.destination).chain(pods));
    // Rootless and isolated clusters have their Services in a network namespace, which takes nothing from the host.
    if rustix::process::geteuid().is_root() && !options.is_isolated() && !isolation::is_inside() {
        taken.extend(needed::ranges(&needed::all()));
    }
    let chosen = cidr::choose_service_cidr(&taken);
    if chosen == SERVICE_CIDR {
        return Ok(None);
    }
    tracing::info!("this host uses addresses of {SERVICE_CIDR}, so Services get {chosen} ({FLAG})");
    write(data_dir, chosen.into())?;
    Ok(Some(chosen.into()))
}

/// Reads the ranges of the last start or chooses them, and checks those in force against the pods'.
pub fn recall(options: &mut Settings, data_dir: &Path) -> anyhow::Result<()> {
    options.service_ranges.kept = match read(data_dir)? {
        None if options.service_ranges.service_cluster_ip_range.is_none() => {
            choose(options, data_dir)?
        }
        kept => kept,
    };
    check_against_pods(options)
}

/// Refuses a range of Services that overlaps the pods' range, also if that is the default one.
pub(crate) fn check_against_pods(options: &Settings) -> anyhow::Result<()> {
    let has_pods = options.runtime != RuntimeKind::None;
    let pods = options
        .parts
        .controllers
        .cluster_cidr
        .map(|pods| pods.ipv4)
        .or(has_pods.then_some(DEFAULT_CLUSTER_CIDR));
    let services = options.service_ranges.v4();
    if let Some(pods) = pods.filter(|pods| overlaps(pods, &services)) {
        bail!(Usage(format!(
            "--cluster-cidr {pods} overlaps the Services' {services}: change it, or {FLAG}"
        )));
    }
    Ok(())
}
