//! The namespaces of the machine's process, and the switch that isolated nodes are attached to.

use std::path::Path;

use anyhow::Context;
use container_runtime::image::Store;
use local::address::advertised_address;
use local::data_dir::images_path;
use local::files::cannot;
use local::nodes::Roster;
use local::{identity, reserve};
use network::cidr::DEFAULT_CLUSTER_CIDR;
use network::node_netns;
use network::switch::Switch;
use nix::mount::MsFlags;
use nix::sched::{CloneFlags, unshare};
use run_process::host::rootless;
use settings::cluster::Settings;

use super::fleet::{Fleet, Ground};
use super::plan::{self, Plan};
use super::{cgroups, machine, root};

/// Gives the process the namespace of the switch, in mounts that end with it.
pub fn enter(data_dir: &Path) -> anyhow::Result<()> {
    rootless::refusal().map_or(Ok(()), |reason| Err(anyhow::anyhow!(reason)))?;
    unshare(CloneFlags::CLONE_NEWNS).context("the kernel refuses a mount namespace")?;
    root::propagate(MsFlags::MS_SLAVE)?;
    let directory = plan::namespaces(data_dir);
    root::mount_new("tmpfs", &directory, Some("mode=700"))?;
    Ok(node_netns::separate(&directory)?)
}

async fn switch(options: &Settings) -> Result<Switch, network::Error> {
    let pods = options.parts.controllers.pod_ranges().unwrap_or(DEFAULT_CLUSTER_CIDR.into());
    let switch = Switch::create(pods.ipv6.or(options.service_ranges.get().v6()).is_some()).await?;
    [pods.ipv4, options.service_ranges.v4()]
        .into_iter()
        .try_for_each(|range| switch.contain(range))?;
    Ok(switch)
}

impl Fleet {
    /// Creates the directories and the switch of the isolated cluster at `path`, and starts no node. `api_url` and
    /// `ingress_flags` name the ports that the cluster has on the machine.
    pub async fn isolated(
        options: &Settings,
        path: &Path,
        roster: Roster,
        api_url: String,
        ingress_flags: Vec<String>,
    ) -> anyhow::Result<Self> {
        let offered = [options.bind_address(), advertised_address(options.bind_address())];
        // First, because it closes its directory to other users.
        let images = Store::open_for_nodes(&images_path(path))?;
        let plan = Plan {
            ingress_ports: ingress_flags,
            api_addresses: offered.into_iter().filter(|one| !one.is_unspecified()).collect(),
            pull_settings: machine::pull_settings(options),
            shared_images: images.shared().map(|shared| shared.directory().to_owned()),
            resolver: base::system_file::read(base::resolv_conf::PATH).unwrap_or_default(),
            hosts: base::system_file::read("/etc/hosts").unwrap_or_default(),
            seed: cgroups::of_node(path, 0)?,
            ..Plan::new(options, path)?
        };
        for directory in plan.directories() {
            std::fs::create_dir_all(&directory).with_context(cannot("create", &directory))?;
        }
        cgroups::sweep(path);
        identity::note_first_start(path)?;
        if roster != Roster::read(path)? {
            reserve::spend_on(path, || roster.write(path))?;
        }
        let switch = switch(options).await.context("cannot create the nodes' network")?;
        Ok(Self::new(plan, Ground::Switch { switch, api_url }, roster))
    }
}
