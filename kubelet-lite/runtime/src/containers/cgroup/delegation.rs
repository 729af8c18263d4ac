//! A cgroup of its own for a node without root.
//!
//! The cgroup in which a user starts the node is a terminal's: the user may write there, but it has other
//! processes, and systemd manages it. Enabling a controller would turn it into a thread root for good. So the
//! process asks the user's systemd for a scope, and works in place only in a group that was handed over for that.
//!
//! All of this happens before the process enters its cgroup namespace, whose root the new group becomes.

use std::fs::{self, File};
use std::io::{self, Write};
use std::os::fd::AsRawFd;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use rustix::fs::{Access, access, getxattr};

use super::unified::{self, LEAF, PROCS};
use super::{directory, groups, is_populated, is_unified, remove_tree, root};
use runtime_contract::host::dbus::Argument::{self, NoUnits, Properties, Text};
use runtime_contract::host::dbus::{Connection, Variant};

const SYSTEMD: &str = "org.freedesktop.systemd1";
/// Time in which systemd moves the process; it takes milliseconds.
pub(super) const SCOPE_TIMEOUT: Duration = Duration::from_secs(10);
pub(super) const SCOPE_POLL_INTERVAL: Duration = Duration::from_millis(1);
/// Name of a node's group without systemd, before the id of its first process.
const NODE_PREFIX: &str = "coracle-node-";

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("this host has cgroup v1, where only root sets limits")]
    Version1,
    #[error("no systemd runs for this user, and the cgroup {} is not the user's", .0.display())]
    NotDelegated(PathBuf),
    #[error("the user's cgroup {} lacks the controllers {missing}", group.display())]
    Controllers { group: PathBuf, missing: String },
    #[error("the user's systemd gives no scope: {0}")]
    Scope(io::Error),
    #[error("cgroups: {0}")]
    Io(#[from] io::Error),
}

/// The source of the node's group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Delegation {
    /// A child of this directory.
    InPlace(PathBuf),
    /// A scope of the user's systemd, which listens at this socket.
    Systemd(PathBuf),
}

impl Delegation {
    /// Changes nothing.
    pub fn find() -> Result<Self, Error> {
        if !is_unified() {
            return Err(Error::Version1);
        }
        let own = group_of("self")?;
        // An earlier start has moved the shell there.
        let base = own.parent().filter(|_| own.ends_with(LEAF)).unwrap_or(&own).to_owned();
        let is_writable = access(base.join(PROCS), Access::WRITE_OK).is_ok();
        let is_managed = base.iter().any(|name| name.as_encoded_bytes().starts_with(b"user@"));
        let manager = user_manager();
        let is_delegated =
            || is_marked(&base) || manager.as_ref().is_some_and(|socket| delegates(socket, &base));
        let is_ours = is_writable && is_alone_in(&own) && is_delegated();
        let found = match manager {
            _ if is_ours => Self::InPlace(base),
            Some(socket) => Self::Systemd(socket),
            None if is_writable && !is_managed => Self::InPlace(base),
            None => return Err(Error::NotDelegated(own)),
        };
        if let Self::InPlace(group) = &found {
            require_controllers(group)?;
        }
        Ok(found)
    }

    /// True if the group will have the controller `cpu`, which systemd delegates from version 252 on.
    pub fn limits_cpu(&self) -> bool {
        let uid = nix::unistd::geteuid();
        unified::has_cpu(&match self {
            Self::InPlace(group) => group.clone(),
            Self::Systemd(_) => {
                root().join(format!("user.slice/user-{uid}.slice/user@{uid}.service"))
            }
        })
    }

    /// Moves this process into a new group that is its own. Starts no thread. Returns the group unless systemd
    /// removes it.
    pub fn enter(&self) -> Result<Option<OwnGroup>, Error> {
        match self {
            Self::InPlace(parent) => {
                unified::enable_controllers(parent)?;
                remove_abandoned(parent);
                let group = OwnGroup {
                    way_back: File::options().write(true).open(group_of("self")?.join(PROCS))?,
                    parent: File::open(parent)?,
                    name: format!("{NODE_PREFIX}{}", std::process::id()),
                };
                move_into(&parent.join(&group.name))?;
                Ok(Some(group))
            }
            Self::Systemd(socket) => {
                require_controllers(&start_scope(socket).map_err(Error::Scope)?).map(|()| None)
            }
        }
    }
}

/// A group that this process has made. Its surroundings are held open, since a cgroup namespace hides them.
#[derive(Debug)]
pub struct OwnGroup {
    way_back: File,
    parent: File,
    name: String,
}

impl OwnGroup {
    /// Moves this process back, and removes the group if no pod is left in it.
    pub fn leave(&self) -> io::Result<()> {
        (&self.way_back).write_all(b"0")?;
        remove_tree(
            &Path::new("/proc/self/fd").join(self.parent.as_raw_fd().to_string()).join(&self.name),
        )
    }
}

/// Moves this process out of the root of its cgroup namespace, which has to be empty to have limited children.
pub fn enter_leaf() -> io::Result<()> {
    move_into(&root().join(LEAF))
}

/// Moves this process to a shim that has outlived its node: only from there can it start further containers
/// in the node's group. Does nothing if the node had none.
pub fn follow(shim: i32) -> Result<(), Error> {
    if !is_unified() {
        return Ok(());
    }
    let group = group_of(&shim.to_string())?;
    if !group.ends_with(LEAF) || move_into(&group).is_ok() {
        return Ok(());
    }
    // A move needs the right to write above both groups, which a login session's scope does not give.
    Delegation::find()?.enter()?;
    Ok(move_into(&group)?)
}

fn require_controllers(group: &Path) -> Result<(), Error> {
    match unified::lacking(group)?.join(", ") {
        missing if missing.is_empty() => Ok(()),
        missing => Err(Error::Controllers { group: group.to_owned(), missing }),
    }
}

/// The directory of a process's group.
fn group_of(process: &str) -> io::Result<PathBuf> {
    let text = fs::read_to_string(format!("/proc/{process}/cgroup"))?;
    let path = text.lines().find_map(|line| line.strip_prefix("0::"));
    let path = path.ok_or_else(|| io::Error::other("the process is in no group of cgroup v2"))?;
    Ok(directory(Path::new(path)))
}

/// The private socket of the user's systemd, which works without a bus daemon.
fn user_manager() -> Option<PathBuf> {
    let usual = PathBuf::from(format!("/run/user/{}", nix::unistd::geteuid()));
    let named = std::env::var_os("XDG_RUNTIME_DIR").map(PathBuf::from);
    let mut sockets = named.into_iter().chain([usual]).map(|run| run.join("systemd/private"));
    sockets.find(|socket| access(socket, Access::WRITE_OK).is_ok())
}

/// True for a unit of the system with `Delegate=yes`.
fn is_marked(group: &Path) -> bool {
    let mut value = [0_u8; 1];
    getxattr(group, "user.delegate", &mut value).is_ok() && value == *b"1"
}

/// The same for this process's unit under the user's systemd, which marks none.
fn delegates(socket: &Path, group: &Path) -> bool {
    /// A variant that holds `true`.
    const YES: &[u8] = b"\x01b\0\0\x01\0\0\0";
    let kind =
        if group.extension().is_some_and(|kind| kind == "scope") { "Scope" } else { "Service" };
    let (unit, interface) = (format!("{SYSTEMD}/unit/self"), format!("{SYSTEMD}.{kind}"));
    let arguments = [Text(&interface), Text("Delegate")];
    call(socket, &unit, "org.freedesktop.DBus.Properties.Get", &arguments)
        .is_ok_and(|answer| answer == YES)
}

fn call(
    socket: &Path,
    object: &str,
    method: &str,
    arguments: &[Argument<'_>],
) -> io::Result<Vec<u8>> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(async {
        Connection::open(socket, None).await?.call(object, method, arguments).await
    })
}

pub(super) fn call_manager(
    socket: &Path,
    method: &str,
    arguments: &[Argument<'_>],
) -> io::Result<()> {
    call(socket, SYSTEMD, &format!("{SYSTEMD}.Manager.{method}"), arguments).map(drop)
}

/// Asks for a delegated scope with one process, which systemd moves a moment later.
pub(super) fn request_scope(
    socket: &Path,
    unit: &str,
    pid: u32,
    further: &[(&str, Variant<'_>)],
) -> io::Result<()> {
    let pids = [pid];
    let common = [
        ("PIDs", Variant::Ids(&pids)),
        ("Delegate", Variant::Flag(true)),
        ("CollectMode", Variant::Text("inactive-or-failed")),
        ("TasksMax", Variant::Number(u64::MAX)),
    ];
    let properties = [further, &common[..]].concat();
    let arguments = [Text(unit), Text("fail"), Properties(&properties), NoUnits];
    call_manager(socket, "StartTransientUnit", &arguments)
}

/// True if the group has nothing but this process and its children.
fn is_alone_in(group: &Path) -> bool {
    let own = std::process::id().to_string();
    let children = fs::read_to_string("/proc/thread-self/children").unwrap_or_default();
    let is_ours = |pid: &str| pid == own || children.split(' ').any(|child| child == pid);
    fs::read_to_string(group.join(PROCS)).is_ok_and(|all| all.lines().all(is_ours))
}

fn move_into(group: &Path) -> io::Result<()> {
    let moved = fs::create_dir_all(group).and_then(|()| fs::write(group.join(PROCS), "0"));
    moved.map_err(|error| unified::named(group, &error))
}

/// Removes the empty groups of nodes that were killed.
fn remove_abandoned(parent: &Path) {
    for group in groups(parent) {
        let pid = group.file_name().and_then(|name| name.to_str()?.strip_prefix(NODE_PREFIX));
        let has_ended = pid.is_some_and(|pid| !Path::new("/proc").join(pid).exists());
        if has_ended
            && !is_populated(&group)
            && let Err(error) = remove_tree(&group)
        {
            tracing::debug!(%error, group = %group.display(), "an empty cgroup stays");
        }
    }
}

/// Returns the scope's directory once this process is in it. The scope ends with its last process.
fn start_scope(socket: &Path) -> io::Result<PathBuf> {
    let unit = format!("coracle-{:08x}.scope", rand::random::<u32>());
    let description = [("Description", Variant::Text("Coracle cluster and its pods"))];
    request_scope(socket, &unit, std::process::id(), &description)?;
    let deadline = Instant::now() + SCOPE_TIMEOUT;
    while Instant::now() < deadline {
        let group = group_of("self")?;
        if group.ends_with(&unit) {
            return Ok(group);
        }
        std::thread::sleep(SCOPE_POLL_INTERVAL);
    }
    Err(io::Error::other(format!("{unit} has not started; see `journalctl --user -u {unit}`")))
}
