//! The checks that take no time, as lines for the output of `coracle up`.

use std::path::{Path, PathBuf};
use std::time::Duration;

use run_process::host::rootless::{self, Abilities};

use super::finding::{Finding, Status};
use super::{clock, containers, disk, kernel, proxies, routes};
use crate::traces::PodNetwork;

/// Interval at which the host's routes are read again: a VPN connects at any time.
const ROUTES_INTERVAL: Duration = Duration::from_secs(30);

/// For a node that runs containers.
pub fn notes(data_dir: &Path) -> Vec<String> {
    let proxy = proxies::check(&|name| std::env::var(name).ok());
    let findings = (Abilities::entered().into_iter().flat_map(containers::of_abilities))
        .chain(kernel::nf_tables())
        .chain(shadowed(data_dir))
        .chain([disk::check(data_dir), clock::check(data_dir)])
        .chain((proxy.status == Status::Problem).then_some(proxy));
    findings.filter_map(|finding| finding.note()).collect()
}

/// Fails with the [`obstacle`] if this process cannot run containers.
pub fn require_containers() -> anyhow::Result<()> {
    find_obstacle().map_or(Ok(()), |cause| Err(anyhow::Error::msg(cause)))
}

/// The reason for which this process cannot run containers, with its fix.
pub fn obstacle() -> String {
    find_obstacle()
        .unwrap_or_else(|| "`coracle doctor` tells why containers cannot run here".to_owned())
}

fn find_obstacle() -> Option<String> {
    let finding = kernel::too_old()
        .or_else(|| rootless::refusal().map(containers::refused))
        .or_else(containers::of_root)?;
    let cause = finding.note().unwrap_or(finding.message);
    Some(format!("{cause}; --runtime hollow simulates pods, and needs nothing of the host"))
}

/// Calls `warn` for each overlap that a new route of the host brings. Does not end.
pub async fn follow_routes(data_dir: PathBuf, warn: impl Fn(String)) {
    let mut known = shadowed(&data_dir);
    loop {
        tokio::time::sleep(ROUTES_INTERVAL).await;
        let found = shadowed(&data_dir);
        found.iter().filter(|one| !known.contains(one)).filter_map(Finding::note).for_each(&warn);
        known = found;
    }
}

fn shadowed(data_dir: &Path) -> Vec<Finding> {
    let network = PodNetwork::read(&local::data_dir::runtime_path(data_dir)).ok().flatten();
    network.map(|network| routes::shadowed(data_dir, &network)).unwrap_or_default()
}
