//! `reset`: takes this host out of its cluster, and deletes its data directory. Volumes stay while their cluster does.

use anyhow::{Context, ensure};
use local::choice::{ClusterChoice, DATA_DIR_VARIABLE, Intent, Reason};
use local::data_dir;
use operate::cluster::Cluster;
use serde_json::Value;
use servers::State;

use super::host::Host;
use super::phases::{self, Phase};
use super::process;

const HOST_FILES: &str = "remove-host-files";

pub const PHASES: &[Phase<Host>] = &[
    ("remove-etcd-member", "Leave the other servers, if this is one of several", leave),
    ("cleanup-node", "Stop the process and its pods, and delete the data directory", clean),
    (
        HOST_FILES,
        "Only by name: remove the units and links that lead to the data directory, but no data",
        unlink,
    ),
];

#[derive(Debug, clap::Args)]
pub struct Arguments {
    /// `phase NAME` runs one phase
    #[arg(value_name = "phase NAME")]
    words: Vec<String>,
    #[command(flatten)]
    choice: ClusterChoice,
    /// Do not ask
    #[arg(short, long)]
    force: bool,
    /// Phases to skip
    #[arg(long, value_name = "PHASES", value_delimiter = ',')]
    skip_phases: Vec<String>,
    /// Print the phases, and change nothing
    #[arg(long)]
    dry_run: bool,
}

pub fn run(arguments: Arguments) -> anyhow::Result<()> {
    let skipped: Vec<&str> = arguments.skip_phases.iter().map(String::as_str).collect();
    let only = phases::split(&arguments.words, 0)?.0;
    let (mut chosen, is_harmless) =
        (phases::select(PHASES, only, &skipped)?, only == Some(HOST_FILES));
    chosen.retain(|(name, ..)| is_harmless || *name != HOST_FILES);
    let host = choose(&arguments.choice)?;
    let directory = host.data_dir.display();
    if !data_dir::exists(&host.data_dir) {
        // Scripts repeat a reset, which may have left files. Elsewhere they hint at a mistyped path.
        let foreign = data_dir::foreign_entry(&host.data_dir)?;
        ensure!(
            foreign.is_none() || arguments.choice.data_dir.is_none(),
            "{directory} is not a Coracle data directory; check --data-dir"
        );
        println!("nothing to reset in {directory}");
        return Ok(());
    }
    if !is_harmless {
        cluster(&host)?.require_no_disk()?;
    }
    if arguments.dry_run {
        phases::describe(&chosen);
        return Ok(());
    }
    if !arguments.force && !is_harmless {
        let keeps_volumes =
            cluster(&host)?.goes_on_elsewhere() || data_dir::volumes::are_kept(&host.data_dir);
        let contents = if keeps_volumes { "store and keys" } else { "store, keys and volumes" };
        local::output::confirm_deletion(&format!("{directory}, with this host's {contents}"))?;
    }
    phases::run(&chosen, &host)
}

fn choose(choice: &ClusterChoice) -> anyhow::Result<Host> {
    let mut chosen = choice.decide(Intent::Destroy)?;
    // Scripts reset a host before `init`, and mean no cluster that a user has made there.
    if chosen.reason == Reason::Context {
        chosen = choice.named_or_default()?;
    }
    let is_by_path =
        choice.data_dir.is_some() || chosen.reason == Reason::Variable(DATA_DIR_VARIABLE);
    let path = chosen.announce().data_dir;
    let is_of_host = !is_by_path && path == data_dir::default_path()?;
    Host::new((!is_of_host).then_some(&path))
}

fn cluster(host: &Host) -> anyhow::Result<Cluster> {
    let choice = ClusterChoice { cluster: None, data_dir: Some(host.data_dir.clone()) };
    Ok(Cluster::new(choice.decide(Intent::Destroy)?.cluster))
}

fn leave(host: &Host) -> anyhow::Result<()> {
    if data_dir::is_copy(&host.data_dir) {
        return Ok(()); // The membership is the original's.
    }
    // A member that vanishes still counts towards the others' quorum. They remove a stopped one too.
    let hint = "cannot leave, and this store may be needed for a quorum or have the only copy of a write; --skip-phases=remove-etcd-member resets anyway";
    let state = State::read(&host.data_dir).context(hint)?;
    let is_needless = state.is_removed || state.has_no_vote || state.name.is_empty();
    if is_needless || state.others.is_empty() && !process::is_running(host) {
        return Ok(());
    }
    let servers: Vec<Value> = serde_json::from_str(
        &process::call(host, &["server", "list", "-o", "json"]).context(hint)?,
    )?;
    if servers.len() > 1 && servers.iter().any(|server| server["name"] == state.name) {
        process::call(host, &["server", "leave"]).context(hint)?;
    }
    Ok(())
}

/// The directory itself stays: it may be a mount point.
fn clean(host: &Host) -> anyhow::Result<()> {
    process::stop(host)?;
    // The cluster may go on without this host, and so may the data of its pods.
    local::process::stop_pods(&host.data_dir)?;
    if data_dir::is_agent(&host.data_dir)
        && !data_dir::is_copy(&host.data_dir)
        && let Err(error) = servers::agent::release_name(&host.data_dir)
    {
        eprintln!(
            "note: the node's name stays bound until its Node is deleted: {}",
            local::output::error_text(&error)
        );
    }
    if host.is_system_wide {
        super::node_files::remove(host)?;
    }
    cluster(host)?.reset()
}

fn unlink(host: &Host) -> anyhow::Result<()> {
    ensure!(!process::is_running(host), "the cluster runs; stop it first");
    if host.is_system_wide {
        super::node_files::set_aside(host)?;
        super::node_files::remove(host)?;
    }
    run::clean::eraser::remove_links(&host.data_dir)
}
