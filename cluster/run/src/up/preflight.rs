//! The refusals of a start that need neither the directory's lock nor a port.
//!
//! A start begins with them, and a change of a running cluster's flags asks them before it stops that cluster. So a
//! refusal that only reads the settings and the data directory belongs here: deeper in the start, it would come after
//! the pods have been stopped.

use std::path::Path;

use anyhow::{Context, ensure};
use kubelet_lite::RuntimeKind;
use local::data_dir::Entry;
use local::node_name;
use local::nodes::Roster;
use run_isolated::choice;
use run_process::inside;
use settings::cluster::{Settings, service_ranges};
use settings::server::ServerSettings;
use settings::{Record, Role};

use super::command::keeping_version;
use crate::traces::PodNetwork;

/// The settings of a start in `data_dir`, with what the directory has decided for good. It writes only to a directory
/// that has never run.
pub fn settle(record: &Record, data_dir: &Path) -> anyhow::Result<Settings> {
    let mut options = if inside::is_inside() {
        Settings::of(record)?
    } else {
        Settings::of(&choice::choose(&keeping_version(record, data_dir)?, data_dir)?)?
    };
    service_ranges::recall(&mut options, data_dir)?;
    options.check_services()?;
    let roster = Roster::read(data_dir)?;
    if options.is_isolated() {
        choice::settle(roster, &options)?;
    } else {
        options.host.name = node_name::choose(data_dir, options.node_name.as_deref())?;
        check_nodes(&options, &roster)?;
    }
    Ok(options)
}

/// Refuses a start of `server` before it marks the directory as a server's, which `up` would not undo.
pub fn check_server(options: &Settings, data_dir: &Path) -> anyhow::Result<()> {
    check_nodes(options, &Roster::read(data_dir)?)?;
    // The start makes these checks too, which is early enough unless a cluster of `up` is being taken over.
    if local::identity::has_run(data_dir) && !local::data_dir::is_server(data_dir) {
        settings::cluster_file::check_files(options)?;
        // An import or a restored snapshot has not started yet, so only its store knows the ranges.
        if local::data_dir::identity(data_dir).is_some() {
            options.service_ranges.check_against_last()?;
        }
        // The start may leave a range that was taken while the cluster was down.
        if !options.is_simulated()
            && let Some(kept) = PodNetwork::read_file(&Entry::Runtime.at(data_dir))?
            && kept.is_unused()?
        {
            check_pod_range(options, data_dir)?;
        }
    }
    Ok(())
}

/// Refuses new settings of `up` or `server` for a cluster that still runs with its old ones.
pub fn check_change(record: &Record, data_dir: &Path) -> anyhow::Result<()> {
    let options = if record.role == Role::Server {
        ServerSettings::of(&keeping_version(record, data_dir)?)?.up
    } else {
        settle(record, data_dir)?
    };
    settings::cluster_file::check_files(&options)?;
    options.service_ranges.check_change(data_dir)?;
    // The remaining checks know only the ranges and ports of `up`.
    if record.role == Role::Server {
        return Ok(());
    }
    if options.containers.kind(options.runtime) == RuntimeKind::Cri {
        let endpoint = record.cri_endpoint().unwrap_or(settings::node::runtime::CONTAINERD);
        let socket = Path::new(endpoint.trim_start_matches("unix://"));
        ensure!(
            socket.exists(),
            "{} does not exist; start the runtime, or name its socket with --container-runtime-endpoint",
            socket.display()
        );
    }
    if !options.is_isolated() {
        super::services::check_privileges(&options)?;
        if !options.is_simulated() {
            check_pod_range(&options, data_dir)?;
        }
    }
    let present = Record::of_directory(data_dir)?.context("the cluster is not ready; try again")?;
    if present.role != Role::Up {
        return Ok(());
    }
    super::new_ports::check(&options, &present.settings()?, data_dir)
}

/// Refuses nodes that would not be those that the directory has had.
fn check_nodes(options: &Settings, roster: &Roster) -> anyhow::Result<()> {
    ensure!(
        roster.further.is_empty() || options.is_simulated() || options.can_have_further_nodes(),
        "this cluster has additional nodes, which need `coracle up` with the built-in runtime and network: start it \
         so, and remove them with `coracle node rm`"
    );
    Ok(())
}

/// A running cluster has its range, so a start would find that free and keep it.
fn check_pod_range(options: &Settings, data_dir: &Path) -> anyhow::Result<()> {
    let kept = PodNetwork::read_file(&Entry::Runtime.at(data_dir))?;
    // A copy beside its original may be told to take that one's range back.
    match kept.filter(|kept| kept.home.is_none()) {
        Some(kept) => kept.check_range(options.parts.controllers.pod_ranges()),
        None => Ok(()),
    }
}
