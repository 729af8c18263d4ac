//! A snapshot of the store of a data directory.

use std::fs::{self, File};
use std::io::Write;
use std::path::Path;

use anyhow::{Context, bail, ensure};
use local::choice::{CLUSTER_VARIABLE, DATA_DIR_VARIABLE};
use local::command_line::CommandLine;
use local::files::{self, cannot};
use local::{data_dir, process, wait};
use store::Embedded;
use store::snapshot::SnapshotFormat;

/// Flags for an external etcd, with those of `ctl` that correspond.
const ETCD_FILES: [(&str, &str); 3] =
    [("--etcd-cafile", "--cacert"), ("--etcd-certfile", "--cert"), ("--etcd-keyfile", "--key")];

/// Writes the snapshot to `file`. An external etcd answers in its own format.
pub fn save(path: &Path, file: &Path, format: SnapshotFormat) -> anyhow::Result<()> {
    let saved = match data_dir::holder(path) {
        Some(pid) => save_running(path, pid, file, format),
        None => save_stopped(path, file, format),
    };
    saved.context("cannot take a snapshot of the store")
}

fn save_running(path: &Path, pid: u32, file: &Path, format: SnapshotFormat) -> anyhow::Result<()> {
    let running = data_dir::running(path).context("the cluster is not ready; try again")?;
    let arguments = CommandLine::of_process(pid)?;
    let save = || {
        let mut ctl = process::coracle(&process::own_binary(), &["ctl", "snapshot", "save"]);
        // They may name another cluster than the one of an external etcd.
        ctl.arg(file).env_remove(CLUSTER_VARIABLE).env_remove(DATA_DIR_VARIABLE);
        ctl
    };
    let Some(servers) = arguments.value("--etcd-servers") else {
        ensure!(running.client.is_some(), "it runs with --no-etcd-listener; stop it first");
        let format = match format {
            SnapshotFormat::Coracle => "--format=coracle",
            SnapshotFormat::Etcd => "--format=etcd",
        };
        return process::output(save().args([format, "--cluster-dir"]).arg(path)).map(drop);
    };
    let mut failures = Vec::new();
    for server in servers.split(',') {
        let mut ctl = save();
        ctl.args(["--endpoints", server]).current_dir(format!("/proc/{pid}/cwd"));
        for (theirs, ours) in ETCD_FILES {
            ctl.args(arguments.value(theirs).map(|file| format!("{ours}={file}")));
        }
        match process::output(&mut ctl) {
            Ok(_) => return Ok(()),
            Err(error) => failures.push(format!("{server}: {error}")),
        }
    }
    bail!("{}", failures.join("; "))
}

/// Opens a copy, because a member reads without its peers only once it has removed them.
fn save_stopped(path: &Path, file: &Path, format: SnapshotFormat) -> anyhow::Result<()> {
    let (original, copy) = (path.join(data_dir::STORE), files::scratch()?);
    ensure!(
        original.join("member.json").exists(),
        "{} has none; with an external etcd the cluster must run",
        path.display()
    );
    let lock = data_dir::lock(path)?;
    for directory in ["", "wal", "snap"] {
        copy_files(&original.join(directory), &copy.path().join(directory))?;
    }
    drop(lock);
    let mut config = store::Config { data_dir: Some(copy.path().into()), ..Default::default() };
    config.cluster.force_new = true;
    // Its warning about a new cluster would read as one about the original.
    let _quiet = tracing::dispatcher::set_default(&tracing::Dispatch::none());
    let runtime = wait::runtime()?;
    let store = runtime.block_on(Embedded::open(config))?;
    let mut fill = |file: &mut File| runtime.block_on(stream(&store, format, file));
    let written = files::replace(file, files::PRIVATE, &mut fill);
    runtime.block_on(store.shutdown());
    written
}

async fn stream(store: &Embedded, format: SnapshotFormat, file: &mut File) -> anyhow::Result<()> {
    let mut snapshot = store.snapshot_as(format).await?;
    while let Some(piece) = snapshot.next().await {
        file.write_all(&piece?)?;
    }
    Ok(())
}

fn copy_files(from: &Path, to: &Path) -> anyhow::Result<()> {
    files::private_directory(to)?;
    for name in files::names(from)? {
        let file = from.join(&name);
        if file.is_file() {
            fs::copy(&file, to.join(name)).with_context(cannot("copy", &file))?;
        }
    }
    Ok(())
}
