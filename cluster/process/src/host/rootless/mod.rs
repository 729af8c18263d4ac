//! Containers without root, in a user namespace where the user is root.
//!
//! The process enters it at its start: the kernel refuses a change of user namespace to a process with
//! threads. It stays in the host's network, so that the API and registries are reached as always. Files that
//! it creates belong to the user. A namespace of its own has the pods' network ([`network::node_netns`]).
//!
//! After `kill -9` the pods' shims and the data plane keep the namespaces alive. The next start enters the same ones, and so
//! finds mounts, interfaces and containers as they were. Without them nothing is left but files.

mod ids;
mod namespaces;
mod setting;
mod survivor;

use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use container_runtime::containers::delegation::{self, Delegation, OwnGroup};
use network::node_netns;
use nix::unistd::geteuid;

pub use self::ids::{NoIds, first_free_id, user_name};
pub use self::namespaces::attempt;
use self::namespaces::{Cgroup, Trial};
pub use self::setting::way_out;
use self::survivor::Survivor;

static ENTERED: OnceLock<Result<(), String>> = OnceLock::new();
static OWN_GROUP: OnceLock<OwnGroup> = OnceLock::new();
static ABILITIES: OnceLock<Abilities> = OnceLock::new();

/// Enters the user namespace of a user's node. Must be called before any thread exists.
pub fn enter(runtime_dir: &Path) {
    let follow = |shim: &Survivor| {
        if let Err(error) = delegation::follow(shim.pid) {
            tracing::warn!(
                %error,
                "cannot join the cgroup of the running pods, so new containers may fail to start: stop the cluster and start it again"
            );
        }
    };
    let entered = match survivor::join(runtime_dir, follow) {
        true => Ok(()),
        false => create(),
    };
    ENTERED.set(entered).expect("a process starts one cluster");
}

/// Enters a cgroup, if the user has one to give, and new namespaces.
fn create() -> Result<(), String> {
    let trial = Trial::run()?;
    let limits_cpu = Delegation::find().and_then(|found| {
        if let Some(group) = found.enter()? {
            OWN_GROUP.get_or_init(|| group);
        }
        Ok(found.limits_cpu())
    });
    trial.enter(if limits_cpu.is_ok() { Cgroup::Own } else { Cgroup::Foreign })?;
    let abilities = Abilities { ids: trial.subordinate.map(drop), limits_cpu };
    ABILITIES.get_or_init(|| abilities);
    Ok(())
}

/// Removes the cgroup that [`enter`] has made, once the pods have ended.
pub fn leave() {
    if let Some(Err(error)) = OWN_GROUP.get().map(OwnGroup::leave) {
        tracing::warn!(%error, "the cluster's cgroup stays until the next start");
    }
}

/// Features that containers have on some hosts only.
#[derive(Debug)]
pub struct Abilities {
    /// Users other than root.
    pub ids: Result<(), NoIds>,
    /// An error if there are no limits at all.
    pub limits_cpu: Result<bool, delegation::Error>,
}

impl Abilities {
    /// The abilities of this process's node, unless it has taken up the namespaces of an earlier one.
    pub fn entered() -> Option<&'static Self> {
        ABILITIES.get()
    }

    /// The abilities that a node would have, or the reason for which it could not run containers. Changes nothing. Must
    /// be called before any thread exists.
    pub fn expected() -> Result<Self, String> {
        let ids = Trial::run()?.subordinate.map(drop);
        Ok(Self { ids, limits_cpu: Delegation::find().map(|found| found.limits_cpu()) })
    }
}

/// Enters the namespaces of a killed cluster, to remove what is in them, its files included. Must be called
/// before any thread exists.
pub fn enter_for_removal(runtime_dir: &Path) {
    if !runtime_dir.exists() || enter_for_files(runtime_dir) == Origin::New {
        return;
    }
    if let Err(error) = node_netns::separate(&network_directory(runtime_dir)) {
        tracing::warn!(%error, "cannot enter the network of the pods");
    }
}

/// Source of namespaces.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Origin {
    /// New ones, or this process's own.
    New,
    Pods,
}

/// Enters the namespaces of a cluster's pods, or new ones, to work with files of containers: outside, those of
/// their users belong to others. Must be called before any thread exists.
///
/// Does nothing for root, and where the kernel refuses: then all files are the user's.
pub fn enter_for_files(runtime_dir: &Path) -> Origin {
    if geteuid().is_root() {
        return Origin::New;
    }
    let (entered, origin) = match survivor::join(runtime_dir, |_| {}) {
        true => (Ok(()), Origin::Pods),
        false => (Trial::run().and_then(|trial| trial.enter(Cgroup::Foreign)), Origin::New),
    };
    if let Err(reason) = &entered {
        tracing::debug!(reason, "files are accessed with the user's own rights");
    }
    let _ = ENTERED.set(entered);
    origin
}

/// Directory of the pods' network namespaces.
pub fn network_directory(runtime_dir: &Path) -> PathBuf {
    runtime_dir.join("netns")
}

pub fn is_entered() -> bool {
    matches!(ENTERED.get(), Some(Ok(())))
}

/// Reason for which this host runs no containers without root.
pub fn refusal() -> Option<&'static str> {
    ENTERED.get()?.as_ref().err().map(String::as_str)
}

/// True for root itself, not for a user who is root in a namespace.
pub fn is_root() -> bool {
    geteuid().is_root() && !is_entered()
}
