//! Arguments and report of `coracle doctor`.

use std::path::Path;

use anyhow::bail;
use local::choice::{ClusterChoice, Intent, LocalCluster};
use local::data_dir;
use local::exit::Usage;
use local::output::OutputFlag;
use run::checkup::finding::{Finding, Status};
use run::checkup::{clock, containers, disk, firewall, kernel, ports, proxies, routes};
use run::traces::PodNetwork;
use serde_json::json;
use settings::{Record, key};

use super::cluster;

/// Flags of `coracle doctor`. The command's help text is in `cli.rs`.
#[derive(Debug, clap::Args)]
pub struct Arguments {
    #[command(flatten)]
    choice: ClusterChoice,
    /// Check the host alone, and start no pod
    #[arg(long)]
    host_only: bool,
    #[command(flatten)]
    format: OutputFlag,
}

pub fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let chosen = arguments.choice.decide(Intent::Use)?;
    let path = chosen.cluster.data_dir.clone();
    let is_missing = path.try_exists().is_ok_and(|exists| !exists);
    if is_missing && chosen.reason.is_explicit() && !arguments.host_only {
        bail!(Usage(format!(
            "{} does not exist; with --host-only the place is checked for a new cluster",
            path.display()
        )));
    }
    let cluster = chosen.announce();
    let mut findings = Vec::new();
    examine(&path, (!arguments.host_only).then_some(&cluster), &mut |finding| {
        if !arguments.format.is_json() {
            println!("{finding}");
        }
        findings.push(finding);
    });
    let count = |status| findings.iter().filter(|finding| finding.status == status).count();
    let (problems, warnings) = (count(Status::Problem), count(Status::Warning));
    let summary = format!("{}, {}", counted(problems, "problem"), counted(warnings, "warning"));
    if arguments.format.is_json() {
        let report = json!({"dataDir": path.to_string_lossy(), "problems": problems, "warnings": warnings, "checks": findings});
        println!("{report:#}");
    } else if problems == 0 {
        println!("{summary}");
    }
    if problems > 0 {
        bail!("found {summary}");
    }
    Ok(())
}

/// The text of `--host-only`. To be called before any thread exists.
pub fn host_report(path: &Path) -> String {
    let mut text = String::new();
    examine(path, None, &mut |finding| text += &format!("{finding}\n"));
    text
}

/// Without `chosen`, the host alone is checked.
fn examine(path: &Path, chosen: Option<&LocalCluster>, report: &mut dyn FnMut(Finding)) {
    let is_root = run_process::host::rootless::is_root();
    // First: it forks, which a process with threads must not.
    let abilities = containers::check(is_root);
    let (running, network) =
        (data_dir::running(path), PodNetwork::read(&local::data_dir::runtime_path(path)));
    let network = network.inspect_err(|error| tracing::warn!("{error:#}")).ok().flatten();
    let if_too_old = if does_without_new_kernel(path) { Status::Warning } else { Status::Problem };
    let of_host: Vec<Finding> = kernel::check(if_too_old).into_iter().chain(abilities).collect();
    let may_run_pods = kernel::too_old().is_none()
        && of_host.iter().all(|finding| finding.status != Status::Problem);
    of_host.into_iter().for_each(&mut *report);
    routes::check(path, network.as_ref()).into_iter().for_each(&mut *report);
    report(ports::check(running.as_ref()));
    report(disk::check(path));
    report(clock::check(path));
    report(proxies::check(&|name| std::env::var(name).ok()));
    let mut has_failed = false;
    let mut note = |finding: Finding| {
        has_failed |= finding.status == Status::Problem;
        report(finding);
    };
    let has_run_pods = chosen.is_some_and(|chosen| cluster::check(chosen, &mut note));
    if chosen.is_some() && may_run_pods && data_dir::holder(path).is_none() {
        cluster::check_scratch(&mut note);
    }
    // Last: a node adds its rules with its first pod.
    let sandboxes = std::fs::read_dir(local::data_dir::runtime_path(path).join("sandboxes"));
    let has_pods =
        data_dir::holder(path).is_some() && sandboxes.is_ok_and(|mut all| all.next().is_some());
    let names = network.filter(|_| has_run_pods || has_pods).map(|network| network.names());
    // A user's cluster has its bridge elsewhere, and needs no rules.
    let names =
        names.filter(|names| nix::net::if_::if_nametoindex(names.bridge().as_str()).is_ok());
    firewall::check(is_root, names.as_ref(), has_run_pods && !has_failed)
        .into_iter()
        .for_each(report);
}

/// True if the cluster runs on this kernel, or has chosen a CRI runtime or simulated pods. That it has started once
/// proves nothing, since that may have been on another kernel.
fn does_without_new_kernel(path: &Path) -> bool {
    let Ok(Some(record)) = Record::of_directory(path) else { return false };
    let runtime = record.values.get(key!("runtime"));
    data_dir::holder(path).is_some() || !matches!(runtime, None | Some("auto" | "containers"))
}

fn counted(number: usize, noun: &str) -> String {
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}
