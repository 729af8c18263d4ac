//! A snapshot of the store of a data directory, and whether it is known to have all of the cluster's writes.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context, bail, ensure};
use local::choice::{CLUSTER_VARIABLE, DATA_DIR_VARIABLE};
use local::exit::Cause;
use local::nodes::Roster;
use local::{data_dir, files, process, wait};
use store::snapshot::SnapshotFormat;

use super::member::{self, StoreCopy};

/// Patience with the cluster's own store, which is known to be there, and may get no processor for long.
const OWN_TIMEOUTS: [&str; 2] = ["--dial-timeout=2m", "--keepalive-timeout=2m"];
const OWN_CONFIRMATION: &str = "--command-timeout=2m";
/// A member of an external etcd may be gone, and the next one is worth a try.
const ETCD_TIMEOUTS: [&str; 2] = ["--dial-timeout=20s", "--keepalive-timeout=2m"];
const ETCD_CONFIRMATION: &str = "--command-timeout=20s";
/// A server may restart meanwhile, or drop a connection that it has kept waiting.
const RETRY_PAUSES: [Duration; 2] = [Duration::from_secs(1), Duration::from_secs(3)];
/// Time between the looks at the peers of a server that is not ready.
const QUORUM_CHECK_INTERVAL: Duration = Duration::from_secs(5);

pub const BEHIND_WARNING: &str =
    "no quorum confirmed this state, so it may lack writes that other servers have";

/// The states that a caller can use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Accept {
    Current,
    /// Also one that may be behind, unless the current one can be had.
    BestAvailable,
    Any,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Freshness {
    /// A quorum has confirmed it, or it is the sole voter's.
    Current,
    MayBeBehind,
}

/// Refusals of a state that may be behind. Another attempt does not help.
#[derive(Debug, thiserror::Error)]
enum Behind {
    #[error(
        "this server is stopped, and has missed the writes of those that run ({}); run the command on one of them, or start this one",
        .0.join(", ")
    )]
    QuorumElsewhere(Vec<String>),
    #[error(
        "a cluster with several control planes must run, because each of them may have missed writes"
    )]
    ControlPlanes,
    #[error("{BEHIND_WARNING}; start a majority of the servers")]
    NoQuorum,
}

/// Writes the cluster's current state to `file`. An external etcd answers in its own format.
pub fn save(path: &Path, file: &Path, format: SnapshotFormat) -> anyhow::Result<()> {
    take(path, file, format, Accept::Current).map(drop)
}

/// As [`save`], but servers without a quorum give this one's state, with a warning.
pub fn save_best(path: &Path, file: &Path, format: SnapshotFormat) -> anyhow::Result<()> {
    if take(path, file, format, Accept::BestAvailable)? == Freshness::MayBeBehind {
        eprintln!("warning: {BEHIND_WARNING}");
    }
    Ok(())
}

pub fn take(
    path: &Path,
    file: &Path,
    format: SnapshotFormat,
    accept: Accept,
) -> anyhow::Result<Freshness> {
    let mut pauses = RETRY_PAUSES.into_iter();
    loop {
        let pause = pauses.next();
        let saved = match wait_for_quorum(path, accept)? {
            Some(running) => match save_running(path, &running, file, format) {
                Ok(()) => Ok(Freshness::Current),
                Err(error) if accept == Accept::Current => Err(error),
                // Peers that hang, and those within isolated nodes, show only in the store's answer.
                Err(error)
                    if pause.is_none() && Cause::from_error(&error) == Some(Cause::NoQuorum)
                        || member::lacks_quorum(path) =>
                {
                    save_files(path, file, format, accept).map_err(|_| error)
                }
                Err(error) => Err(error),
            },
            None => save_files(path, file, format, accept),
        };
        match pause.filter(|_| saved.as_ref().is_err_and(|error| !error.is::<Behind>())) {
            Some(pause) => std::thread::sleep(pause),
            None => return saved.context("cannot take a snapshot of the store"),
        }
    }
}

/// As [`wait_for_start`], but gives up on a server that waits for its peers, if its own state will do.
fn wait_for_quorum(path: &Path, accept: Accept) -> anyhow::Result<Option<data_dir::Running>> {
    let Some(pid) = data_dir::holder(path).filter(|_| accept != Accept::Current) else {
        return wait_for_start(path);
    };
    let mut checked = Instant::now();
    wait::for_start("the cluster to become ready", pid, &mut || {
        if data_dir::running(path).is_some() || data_dir::holder(path) != Some(pid) {
            return Ok(true);
        }
        if checked.elapsed() < QUORUM_CHECK_INTERVAL {
            return Ok(false);
        }
        checked = Instant::now();
        Ok(member::lacks_quorum(path))
    })?;
    Ok(data_dir::running(path))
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
        let mut member: Vec<OsString> = OWN_TIMEOUTS.map(OsString::from).into();
        member.extend(["--cluster-dir".into(), path.into()]);
        return save_confirmed(&member, OWN_CONFIRMATION, file, Some(format));
    };
    let mut failures = Vec::new();
    for server in &etcd.etcd_servers {
        let mut member: Vec<OsString> = ETCD_TIMEOUTS.map(OsString::from).into();
        member.extend(["--endpoints".into(), server.into()]);
        for (flag, file) in [
            ("--cacert", &etcd.etcd_cafile),
            ("--cert", &etcd.etcd_certfile),
            ("--key", &etcd.etcd_keyfile),
        ] {
            member.extend(file.iter().flat_map(|file| [flag.into(), file.as_os_str().to_owned()]));
        }
        match save_confirmed(&member, ETCD_CONFIRMATION, file, None) {
            Ok(()) => return Ok(()),
            Err(error) => failures.push(format!("{server}: {error}")),
        }
    }
    bail!("{}", failures.join("; "))
}

/// Saves the state of the member that these flags of `ctl` reach, once a quorum has confirmed that it has all writes.
/// A member that is cut off gives a snapshot too, but it lists no members.
fn save_confirmed(
    member: &[OsString],
    confirmation_timeout: &str,
    file: &Path,
    format: Option<&str>,
) -> anyhow::Result<()> {
    let ctl = |arguments: &[&str]| {
        let mut ctl = process::coracle(&process::own_binary(), arguments);
        // They may name another cluster than the one of an external etcd.
        ctl.args(member).env_remove(CLUSTER_VARIABLE).env_remove(DATA_DIR_VARIABLE);
        ctl
    };
    process::output_with_cause(&mut ctl(&["ctl", "member", "list", confirmation_timeout]))?;
    process::output_with_cause(ctl(&["ctl", "snapshot", "save"]).arg(file).args(format)).map(drop)
}

/// Reads the files of a member that is stopped or has no quorum.
fn save_files(
    path: &Path,
    file: &Path,
    format: SnapshotFormat,
    accept: Accept,
) -> anyhow::Result<Freshness> {
    let is_stopped = data_dir::holder(path).is_none();
    if !is_stopped {
        // A store in the directory would be a former one.
        ensure!(crate::instance::record(path)?.external_etcd()?.is_none(), "etcd does not answer");
    }
    let lock = is_stopped.then(|| data_dir::lock(path)).transpose()?;
    if let Some(nodes) = Roster::read(path)?.isolated.filter(|nodes| nodes.control_planes > 1) {
        let is_wanted = accept == Accept::Any || accept == Accept::BestAvailable && !is_stopped;
        ensure!(is_wanted, Behind::ControlPlanes);
        let members = (1..=nodes.control_planes).map(|number| nodes.store_directory(path, number));
        save_furthest(&members.collect::<Vec<_>>(), file, format)?;
        return Ok(Freshness::MayBeBehind);
    }
    let copy = StoreCopy::take(path)?;
    drop(lock);
    let membership = copy.membership()?;
    if membership.is_sole_voter() {
        return copy.save(file, format).map(|()| Freshness::Current);
    }
    if is_stopped
        && accept != Accept::Any
        && let Some(names) = membership.quorum_of_others(path)
    {
        bail!(Behind::QuorumElsewhere(names));
    }
    ensure!(accept != Accept::Current, Behind::NoQuorum);
    copy.save(file, format).map(|()| Freshness::MayBeBehind)
}

/// Saves the member with the highest revision among those that open.
fn save_furthest(members: &[PathBuf], file: &Path, format: SnapshotFormat) -> anyhow::Result<()> {
    let scratch = files::scratch()?;
    let candidate = scratch.path().join("store.db");
    let mut highest = None;
    for member in members {
        if let Err(error) = StoreCopy::take(member).and_then(|copy| copy.save(&candidate, format)) {
            eprintln!("warning: the store of {} is left out: {error:#}", member.display());
            continue;
        }
        let revision = Some(store::snapshot::status(&candidate)?.revision);
        if revision > highest {
            files::copy(&candidate, file, files::PRIVATE)?;
            highest = revision;
        }
    }
    ensure!(highest.is_some(), "no control plane has a store that opens");
    Ok(())
}
