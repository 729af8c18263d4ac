//! Starts a command in a running container: an exec probe, a hook, or `kubectl exec`.
//!
//! ```text
//! shim ─ fork ─► helper: cgroups, OOM score, namespaces ─ fork ─► command: session, AppArmor, user, `executor`
//! ```
//!
//! Only a fork enters a PID namespace, and without root the shim could not return from one, hence the helper. The
//! command is the shim's child, and is within the container's limits before the container can see it.
//!
//! libcontainer can do this too, but on cgroup v1 it parses the host's mount table twelve times for each command, and
//! it leaves a socket file behind each. Nothing is kept between commands, so that an idle shim stays small.

use std::convert::Infallible;
use std::fmt::Display;
use std::fs::File;
use std::io::{self, PipeReader, Read, Write};
use std::os::fd::OwnedFd;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;

use base::error::chain;
use libcontainer::oci_spec::runtime::{LinuxNamespaceType, Process, Spec};
use nix::errno::Errno;
use nix::libc;
use nix::sched::{CloneFlags, setns};
use nix::sys::prctl;
use nix::sys::signal::{Signal, kill};
use nix::unistd::{Pid, chdir, dup2_stderr, dup2_stdin, dup2_stdout, setsid};
use rustix::process::{PidfdFlags, pidfd_open};

use super::executor::{PodExecutor, START_FAILED, reported_error};
use super::output::Output;
use super::privileges;
use crate::containers::cgroup;

/// A command, and the container in which it is to run.
pub(super) struct Join<'a> {
    /// The container's first process. It is a child of the shim, so its pid is not reused meanwhile.
    pub(super) container_pid: i32,
    /// The container's configuration, with the command as its process.
    pub(super) spec: &'a Spec,
    /// File of the pod's user namespace.
    pub(super) user_namespace: Option<&'a Path>,
    pub(super) oom_score_adj: Option<i32>,
    pub(super) output: &'a Output,
    pub(super) executor: PodExecutor,
}

impl Join<'_> {
    /// Returns the command's pid once it has executed its program. `errors` and `error_writer` are the ends of the
    /// executor's pipe. The shim's main loop reaps both forks.
    pub(super) fn start(&self, errors: &File, error_writer: OwnedFd) -> Result<i32, String> {
        let (pid_reader, mut pid_writer) = io::pipe().map_err(failed("create a pipe"))?;
        // Forks inherit it. A container must not reach the host's files through their `/proc` entries.
        prctl::set_dumpable(false).map_err(failed("become non-dumpable"))?;
        let helper = self.fork(CloneFlags::empty(), || {
            let user_namespace = self.user_namespace.map(File::open).transpose();
            let user_namespace = user_namespace.map_err(failed("user namespace"))?;
            self.enter_container()?;
            let command = self.fork(CloneFlags::CLONE_PARENT, || {
                self.run_command(user_namespace.as_ref()).map(|never| match never {})
            })?;
            pid_writer.write_all(&command.as_raw().to_ne_bytes()).map_err(failed("report the pid"))
        })?;
        drop(error_writer);
        // The pipe ends when the helper has exited and the command has executed its program.
        let error = reported_error(errors);
        match (error, read_pid(pid_reader)) {
            (None, Some(command)) => Ok(command.as_raw()),
            (error, command) => {
                for pid in command.into_iter().chain([helper]) {
                    let _ = kill(pid, Signal::SIGKILL);
                }
                Err(error.unwrap_or_else(|| "killed while it entered the container".to_owned()))
            }
        }
    }

    /// Runs `work` in a copy of this process, which then exits. Its error goes to the executor's pipe.
    fn fork(
        &self,
        flags: CloneFlags,
        work: impl FnOnce() -> Result<(), String>,
    ) -> Result<Pid, String> {
        let flags = libc::c_long::from(flags.bits() | libc::SIGCHLD);
        let none: libc::c_long = 0;
        // SAFETY: this process has one thread. Without a new stack, the call copies it as `fork` does.
        let pid = unsafe { libc::syscall(libc::SYS_clone, flags, none, none, none, none) };
        if Errno::result(pid).map_err(failed("fork"))? != 0 {
            return Ok(Pid::from_raw(pid as i32));
        }
        // A panic must not unwind into the copy of the shim's main loop.
        let result = catch_unwind(AssertUnwindSafe(work))
            .unwrap_or_else(|_| Err("panicked while it entered the container".to_owned()));
        let code = result.inspect_err(|reason| self.executor.report(reason));
        // SAFETY: the call ends the process without running any of its code.
        unsafe { libc::_exit(code.map_or(START_FAILED, |()| 0)) }
    }

    /// The helper's part. The host's files are out of reach afterwards.
    fn enter_container(&self) -> Result<(), String> {
        let linux = self.spec.linux().as_ref().ok_or("config.json does not have namespaces")?;
        if let Some(group) = linux.cgroups_path() {
            cgroup::join_process(&group.to_string_lossy(), Pid::from_raw(self.container_pid))
                .map_err(failed("enter the container's cgroup"))?;
        }
        if let Some(score) = self.oom_score_adj {
            base::oom::set_score("self", score);
        }
        let kinds = linux.namespaces().iter().flatten().map(|namespace| namespace.typ());
        let pid = rustix::process::Pid::from_raw(self.container_pid).ok_or("no container")?;
        let container =
            pidfd_open(pid, PidfdFlags::empty()).map_err(failed("open the container's process"))?;
        setns(container, kinds.map(setns_flag).collect())
            .map_err(failed("enter the container's namespaces"))
    }

    /// The command's part, up to the steps that it shares with the container's first process.
    fn run_command(&self, user_namespace: Option<&File>) -> Result<Infallible, String> {
        let process = self.spec.process().as_ref().ok_or("config.json does not have a process")?;
        // It leads a process group, which a timeout kills.
        setsid().map_err(failed("begin a session"))?;
        dup2_stdin(&self.output.child_stdin)
            .and_then(|()| dup2_stdout(&self.output.child_stdout))
            .and_then(|()| dup2_stderr(&self.output.child_stderr))
            .map_err(failed("standard streams"))?;
        if process.no_new_privileges() == Some(true) {
            prctl::set_no_new_privs().map_err(failed("set no_new_privs"))?;
        }
        if let Some(profile) = process.apparmor_profile() {
            libcontainer::apparmor::apply_profile(profile).map_err(|error| chain(&error))?;
        }
        // A network file system may refuse root and admit the user.
        let entered_as_root = enter_working_directory(process);
        match user_namespace {
            Some(namespace) => privileges::enter_user_namespace(namespace, process.user())
                .map_err(failed("enter the user namespace"))?,
            None => privileges::become_user(process.user()).map_err(failed("change the user"))?,
        }
        entered_as_root.or_else(|_| enter_working_directory(process))?;
        self.executor.run(self.spec)
    }
}

fn setns_flag(kind: LinuxNamespaceType) -> CloneFlags {
    match kind {
        LinuxNamespaceType::Mount => CloneFlags::CLONE_NEWNS,
        LinuxNamespaceType::Cgroup => CloneFlags::CLONE_NEWCGROUP,
        LinuxNamespaceType::Uts => CloneFlags::CLONE_NEWUTS,
        LinuxNamespaceType::Ipc => CloneFlags::CLONE_NEWIPC,
        LinuxNamespaceType::Pid => CloneFlags::CLONE_NEWPID,
        LinuxNamespaceType::Network => CloneFlags::CLONE_NEWNET,
        LinuxNamespaceType::Time => CloneFlags::from_bits_retain(kind as i32),
        // The command enters it last, with its change of user.
        LinuxNamespaceType::User => CloneFlags::empty(),
    }
}

/// The container may have replaced the directory by a link through `/proc`, which can lead out of its root.
fn enter_working_directory(process: &Process) -> Result<(), String> {
    let path = process.cwd();
    chdir(path).map_err(|errno| format!("working directory {path:?}: {errno}"))?;
    if !std::env::current_dir().is_ok_and(|found| found.is_absolute()) {
        return Err(format!("working directory {path:?} is not within the container"));
    }
    Ok(())
}

/// `None` if the helper has not written it.
fn read_pid(mut pipe: PipeReader) -> Option<Pid> {
    let mut bytes = [0; size_of::<i32>()];
    rustix::io::ioctl_fionbio(&pipe, true).ok()?;
    pipe.read_exact(&mut bytes).ok()?;
    Some(Pid::from_raw(i32::from_ne_bytes(bytes)))
}

fn failed<E: Display>(step: &'static str) -> impl Fn(E) -> String {
    move |error| format!("{step}: {error}")
}
