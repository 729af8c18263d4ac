//! The command line of `coracle restore`.

use std::path::Path;

use anyhow::ensure;
use local::choice::{ClusterChoice, Intent};
use local::command_line::CommandLine;
use local::progress::Progress;
use local::{data_dir, files, process};

use super::relocate::Relocation;
use super::staging::{STAGING, Staging, replace_store};
use crate::backup::Source;
use crate::backup::manifest::{CONFIG, Manifest};

/// Place of the snapshot of an external etcd.
const ETCD_SNAPSHOT: &str = "etcd-snapshot.db";

#[derive(Debug, clap::Args)]
pub struct Arguments {
    #[command(flatten)]
    source: Source,
    #[command(flatten)]
    choice: ClusterChoice,
    /// Replace the stopped cluster in that directory; its data is moved to replaced-TIME there
    #[arg(long)]
    force: bool,
}

pub fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let chosen = match arguments.force {
        true => arguments.choice.decide(Intent::Destroy)?,
        false => arguments.choice.named_or_default()?,
    };
    let (source, path) = (&arguments.source, chosen.announce().data_dir);
    check_target(arguments, &path)?;
    if let Some(file) = source.file().filter(|file| store::snapshot::format_of(file).is_ok()) {
        eprintln!("restoring the store ...");
        replace_store(&path, file)?;
        println!("restored the store of {} from {}", path.display(), file.display());
        return Ok(());
    }
    let manifest = source.read(Manifest::read)?;
    if (manifest.volumes || manifest.images) && data_dir::exists(&path) {
        // Pods use the directories that are replaced. A damaged backup must not end them.
        // No spinner, whose thread could keep this process out of the user namespace.
        eprintln!("checking the backup ...");
        source.verify()?;
        process::stop_pods(&path)?;
    }
    if manifest.volumes {
        run::host::rootless::enter_for_files(&local::data_dir::runtime_path(&path));
    }
    let staging = Staging::begin(&path)?;
    let snapshot = source.read(|stream| {
        let progress = Progress::start("unpacking the backup");
        staging.unpack(&mut progress.count(stream))
    })?;
    if manifest.arguments.has("--etcd-servers") {
        files::rename(&snapshot, &staging.entry(ETCD_SNAPSHOT))?;
        println!(
            "the store is an external etcd: restore it from {}/{ETCD_SNAPSHOT}",
            path.display()
        );
    } else {
        let create = || staging.create_store(&snapshot, &process::own_binary());
        Progress::during("restoring the store", create)?;
        let kept = data_dir::node_name(&path).unwrap_or_else(local::node_name::host_name);
        let node = manifest.arguments.value("--node-name").unwrap_or(&kept);
        files::write(&staging.entry(data_dir::NODE_NAME), files::PRIVATE, node.as_bytes())?;
        let volumes = files::names(&staging.entry(data_dir::VOLUMES))?;
        let neighbours = local::nodes::Roster::read(&staging.entry(""))?.names();
        let relocation = Relocation { from: &manifest, node, data_dir: &path, neighbours, volumes };
        relocation.apply(&staging.entry(data_dir::STORE))?;
    }
    staging.commit()?;
    println!("restored {manifest}\nstart it with: coracle {}", start_command(&manifest, &path));
    Ok(())
}

fn check_target(arguments: &Arguments, path: &Path) -> anyhow::Result<()> {
    let shown = path.display();
    if let Some(pid) = data_dir::holder(path) {
        anyhow::bail!("the cluster of {shown} runs (pid {pid}); stop it first");
    }
    ensure!(!data_dir::is_agent(path), "{shown} is an agent's; choose another --data-dir");
    if data_dir::exists(path) {
        ensure!(arguments.force, "{shown} has a cluster; replace it with --force");
        return Ok(());
    }
    let is_harmless = |name: &String| [data_dir::LOCK, STAGING, "lost+found"].contains(&&**name);
    let is_empty = files::names(path)?.iter().all(is_harmless);
    ensure!(is_empty, "{shown} is not empty and has no cluster; choose another --data-dir");
    Ok(())
}

/// The former command line, with the restored files.
fn start_command(manifest: &Manifest, path: &Path) -> CommandLine {
    let mut line = manifest.arguments.clone();
    for (flag, _) in line.paths() {
        let file = path.join(CONFIG).join(flag.trim_start_matches('-'));
        if file.exists() {
            line.set(&flag, file.display());
        }
    }
    line.set("--data-dir", path.display());
    line
}
