//! Creation of the namespaces, tried out in a child process first: nobody comes back out of a user namespace.

use std::fs::File;
use std::io::{Read, Write};

use nix::errno::Errno;
use nix::fcntl::OFlag;
use nix::libc;
use nix::mount::{MsFlags, mount};
use nix::sched::{CloneFlags, unshare};
use nix::sys::wait::{WaitStatus, waitpid};
use nix::unistd::{ForkResult, fork, pipe2};

use super::ids::{Subordinate, enter_namespace};

const CGROUPS: &str = "/sys/fs/cgroup";

/// Enters new namespaces, or fails with the reason and changes nothing.
pub fn create() -> Result<(), String> {
    let subordinate = Subordinate::of_user().filter(|ids| match attempt(|| try_out(Some(ids))) {
        Ok(()) => true,
        Err(reason) => {
            tracing::info!(reason, "containers have a single user");
            false
        }
    });
    if subordinate.is_none() {
        attempt(|| try_out(None))?;
    }
    enter(subordinate.as_ref())
}

fn enter(subordinate: Option<&Subordinate>) -> Result<(), String> {
    enter_namespace(subordinate)?;
    unshare(CloneFlags::CLONE_NEWNS | CloneFlags::CLONE_NEWCGROUP)
        .map_err(|errno| format!("the kernel refuses a mount namespace: {}", errno.desc()))?;
    // libcontainer does without cgroups that it may not write on v2 only. Where the user has been given a
    // group of v2 (`Delegate=yes` in systemd), this shows it as the root, which can be limited.
    mount_new("cgroup2", CGROUPS)
}

/// Does what a container needs.
fn try_out(subordinate: Option<&Subordinate>) -> Result<(), String> {
    enter(subordinate)?;
    let kinds = CloneFlags::CLONE_NEWPID | CloneFlags::CLONE_NEWNET | CloneFlags::CLONE_NEWIPC;
    unshare(kinds).map_err(|errno| format!("the kernel refuses namespaces: {}", errno.desc()))?;
    // The first child is the first process of the new PID namespace.
    attempt(|| mount_new("proc", "/proc").and_then(|()| mount_new("sysfs", "/sys")))
}

fn mount_new(kind: &str, target: &str) -> Result<(), String> {
    let flags = MsFlags::MS_NOSUID | MsFlags::MS_NODEV | MsFlags::MS_NOEXEC;
    mount(Some(kind), target, Some(kind), flags, None::<&str>)
        .map_err(|errno| format!("the kernel refuses to mount {kind}: {}", errno.desc()))
}

/// Runs `work` in a child process.
fn attempt(work: impl FnOnce() -> Result<(), String>) -> Result<(), String> {
    let failed = |errno: Errno| format!("try namespaces in a process: {}", errno.desc());
    let (reader, writer) = pipe2(OFlag::O_CLOEXEC).map_err(failed)?;
    // SAFETY: this process has a single thread.
    match unsafe { fork() }.map_err(failed)? {
        ForkResult::Child => {
            drop(reader);
            let reason = work().err().unwrap_or_default();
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
                    Err(format!("the process that tries namespaces: {status:?}"))
                }
                (Ok(_), _) => Err(reason),
            }
        }
    }
}
