//! A snapshot of the store of a data directory.

use std::fs::{self, File};
use std::io::Write;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use local::choice::{CLUSTER_VARIABLE, DATA_DIR_VARIABLE};
use local::files::{self, cannot};
use local::{data_dir, process, wait};
use store::Embedded;
use store::snapshot::SnapshotFormat;

/// Patience with the cluster's own store, which is known to be there, and may get no processor for long.
const OWN_TIMEOUTS: [&str; 2] = ["--dial-timeout=2m", "--keepalive-timeout=2m"];
/// A member of an external etcd may be gone, and the next one is worth a try.
const ETCD_TIMEOUTS: [&str; 2] = ["--dial-timeout=20s", "--keepalive-timeout=2m"];
/// A server may restart meanwhile, or drop a connection that it has kept waiting.
const RETRY_PAUSES: [Duration; 2] = [Duration::from_secs(1), Duration::from_secs(3)];

/// Writes the snapshot to `file`. An external etcd answers in its own format.
pub fn save(path: &Path, file: &Path, format: SnapshotFormat) -> anyhow::Result<()> {
    let mut pauses = RETRY_PAUSES.into_iter();
    loop {
        let saved = match wait_for_start(path)? {
            Some(running) => save_running(path, &running, file, format),
            None => save_stopped(path, file, format),
        };
        match pauses.next().filter(|_| saved.is_err()) {
            Some(pause) => std::thread::sleep(pause),
            None => return saved.context("cannot take a snapshot of the store"),
        }
    }
}

/// Waits until the server of a data directory is ready or has ended.
pub fn wait_for_start(path: &Path) -> anyhow::Result<Option<data_dir::Running>> {
    if let Some(pid) = data_dir::holder(path) {
        let mut is_settled =
            || Ok(data_dir::running(path).is_some() || data_dir::holder(path) != Some(pid));
        wait::for_start("the cluster to become ready", pid, &mut is_settled)?;
    }
    Ok(data_dir::running(path))
}

fn save_running(
    path: &Path,
    running: &data_dir::Running,
    file: &Path,
    format: SnapshotFormat,
) -> anyhow::Result<()> {
    let save = || {
        let mut ctl = process::coracle(&process::own_binary(), &["ctl", "snapshot", "save"]);
        // They may name another cluster than the one of an external etcd.
        ctl.arg(file).env_remove(CLUSTER_VARIABLE).env_remove(DATA_DIR_VARIABLE);
        ctl
    };
    let etcd = match crate::instance::record(path) {
        // Its own store is reached without the settings.
        Err(_) if path.join(data_dir::STORE).exists() => None,
        record => record?.external_etcd()?,
    };
    let Some(etcd) = etcd else {
        ensure!(running.client.is_some(), "it runs with --no-etcd-listener; stop it first");
        let format = match format {
            SnapshotFormat::Coracle => "--format=coracle",
            SnapshotFormat::Etcd => "--format=etcd",
        };
        return process::output(
            save().args(OWN_TIMEOUTS).args([format, "--cluster-dir"]).arg(path),
        )
        .map(drop);
    };
    let mut failures = Vec::new();
    for server in &etcd.etcd_servers {
        let mut ctl = save();
        ctl.args(["--endpoints", server]).args(ETCD_TIMEOUTS);
        for (flag, file) in [
            ("cacert", &etcd.etcd_cafile),
            ("cert", &etcd.etcd_certfile),
            ("key", &etcd.etcd_keyfile),
        ] {
            ctl.args(file.as_ref().map(|file| format!("--{flag}={}", file.display())));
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
    let isolated = local::nodes::Roster::read(path)?.isolated;
    ensure!(
        isolated.is_none_or(|nodes| nodes.control_planes == 1),
        "a cluster with several control planes must run, because its first one may have missed writes"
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
    runtime.block_on(store.discard());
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
