//! Creation of the namespaces, tried out in a child process first: nobody comes back out of a user namespace.

use std::fs::File;
use std::io::{Read, Write};

use container_runtime::containers::delegation;
use nix::errno::Errno;
use nix::fcntl::OFlag;
use nix::libc;
use nix::mount::{MsFlags, mount};
use nix::sched::{CloneFlags, unshare};
use nix::sys::wait::{WaitStatus, waitpid};
use nix::unistd::{ForkResult, fork, getpid, pipe2};

use super::ids::{NoIds, Subordinate, enter_namespace};

const CGROUPS: &str = "/sys/fs/cgroup";
const FLAGS: MsFlags = MsFlags::MS_NOSUID.union(MsFlags::MS_NODEV).union(MsFlags::MS_NOEXEC);

/// The use that the process may make of the cgroup that it is in.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cgroup {
    Own,
    Foreign,
}

/// Namespaces that a child process has entered with success.
pub struct Trial {
    /// Further ids, or the reason for which containers have a single user.
    pub subordinate: Result<Subordinate, NoIds>,
}

impl Trial {
    /// Fails with the reason for which containers cannot run. Changes nothing.
    pub fn run() -> Result<Self, String> {
        let subordinate = Subordinate::of_user()
            .and_then(|ids| attempt(|| try_out(Some(&ids))).map(|()| ids).map_err(NoIds::Refused));
        if subordinate.is_err() {
            attempt(|| try_out(None))?;
        }
        Ok(Self { subordinate })
    }

    pub fn enter(&self, cgroup: Cgroup) -> Result<(), String> {
        enter(self.subordinate.as_ref().ok(), cgroup)
    }
}

fn enter(subordinate: Option<&Subordinate>, cgroup: Cgroup) -> Result<(), String> {
    enter_namespace(subordinate)?;
    unshare(CloneFlags::CLONE_NEWNS | CloneFlags::CLONE_NEWCGROUP)
        .map_err(|errno| format!("the kernel refuses a mount namespace: {}", errno.desc()))?;
    // The kernel refuses a file system on a mount of the same one, as hosts with v2 alone have here.
    mount_new("tmpfs", CGROUPS)?;
    // Shows this process's group as the root. Also on a host with v1: libcontainer does without cgroups that it
    // may not write on v2 only.
    mount_new("cgroup2", CGROUPS)?;
    match cgroup {
        Cgroup::Own => delegation::enter_leaf().map_err(|error| format!("cgroups: {error}")),
        // libcontainer would enable controllers in the group of the user's terminal.
        Cgroup::Foreign => {
            let flags = FLAGS | MsFlags::MS_REMOUNT | MsFlags::MS_BIND | MsFlags::MS_RDONLY;
            mount(None::<&str>, CGROUPS, None::<&str>, flags, None::<&str>)
                .map_err(|errno| format!("the kernel refuses to protect cgroups: {}", errno.desc()))
        }
    }
}

/// Does what a container needs.
fn try_out(subordinate: Option<&Subordinate>) -> Result<(), String> {
    enter(subordinate, Cgroup::Foreign)?;
    let kinds = CloneFlags::CLONE_NEWPID | CloneFlags::CLONE_NEWNET | CloneFlags::CLONE_NEWIPC;
    unshare(kinds).map_err(|errno| format!("the kernel refuses namespaces: {}", errno.desc()))?;
    // The first child is the first process of the new PID namespace.
    attempt(|| mount_new("proc", "/proc").and_then(|()| mount_new("sysfs", "/sys")))
}

fn mount_new(kind: &str, target: &str) -> Result<(), String> {
    mount(Some(kind), target, Some(kind), FLAGS, None::<&str>)
        .map_err(|errno| format!("the kernel refuses to mount {kind}: {}", errno.desc()))
}

/// Runs `work` in a child process. Must be called before any thread exists.
pub fn attempt(work: impl FnOnce() -> Result<(), String>) -> Result<(), String> {
    let failed = |errno: Errno| format!("cannot run a check in a child process: {}", errno.desc());
    let (reader, writer) = pipe2(OFlag::O_CLOEXEC).map_err(failed)?;
    let parent = getpid();
    // SAFETY: this process has a single thread.
    match unsafe { fork() }.map_err(failed)? {
        ForkResult::Child => {
            drop(reader);
            // The child shares its parent's locks.
            let tied = local::process::end_with(parent).map_err(|error| error.to_string());
            let reason = tied.and_then(|()| work()).err().unwrap_or_default();
            let _ = File::from(writer).write_all(reason.as_bytes());
            // SAFETY: ends the child without the exit handlers of its parent.
            unsafe { libc::_exit(0) }
        }
        ForkResult::Parent { child } => {
            drop(writer);
            let mut reason = String::new();
            let read = File::from(reader).read_to_string(&mut reason);
            let status = waitpid(child, None).map_err(failed)?;
            match (read, status) {
                (Ok(0), WaitStatus::Exited(_, 0)) => Ok(()),
                (Ok(0) | Err(_), _) => {
                    Err(format!("the child process of a check has failed: {status:?}"))
                }
                (Ok(_), _) => Err(reason),
            }
        }
    }
}
