//! The last steps of a process inside its container, up to the exec of its program.

use std::collections::HashMap;
use std::convert::Infallible;
use std::ffi::CString;
use std::fs::File;
use std::io::{ErrorKind, Read};
use std::os::fd::{AsFd, BorrowedFd, RawFd};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::rc::Rc;

use libcontainer::oci_spec::runtime::Spec;
use libcontainer::workload::{
    Executor, ExecutorError, ExecutorSetEnvsError, ExecutorValidationError,
};
use nix::mount::{MsFlags, mount};
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::signal::Signal;

use super::{inherited, mount_check, privileges, terminal};
use crate::containers::launch::DEFERRED_DEV;
use crate::containers::protocol::NO_PROGRAM;
use crate::containers::seccomp::Filter;

/// Exit code of a container that could not be started, as in Docker.
pub(super) const START_FAILED: i32 = 128;
/// Timeout for a prepared process to execute its program. That is little work, but within the container's CPU limit, which
/// may be a few millicores and used up. The node waits a minute for the shim.
const EXEC_TIMEOUT_MS: u16 = 50_000;
/// Longest error message, in bytes.
pub(super) const ERROR_LIMIT: u64 = 4096;

/// Executes the container's command with the spec's environment in the spec's order.
///
/// Errors are written to a pipe, in the form that the pod's status shows. A successful exec closes the
/// pipe, so the shim's read of it returns either way.
#[derive(Clone)]
pub(super) struct PodExecutor {
    /// Write end of the pipe. The fork inherits the descriptor; this copy of its number does not
    /// own it.
    pub(super) error_pipe: RawFd,
    /// True if the process is to have the container's terminal.
    pub(super) tty: bool,
    /// True for the container's first process, whose mounts are new; false for a command of exec.
    pub(super) is_first: bool,
    /// True if a volume waits to be mounted at `/dev`.
    pub(super) covers_dev: bool,
    pub(super) capabilities: u64,
    /// True without root: there may be no cgroup by which a process without a shim is found and killed.
    pub(super) ends_with_shim: bool,
    pub(super) seccomp: Option<Rc<Filter>>,
}

impl Executor for PodExecutor {
    /// Nothing to do: errors are reported by the exec.
    fn validate(&self, _: &Spec) -> Result<(), ExecutorValidationError> {
        Ok(())
    }

    /// The environment is passed to the exec instead.
    fn setup_envs(&self, _: HashMap<String, String>) -> Result<(), ExecutorSetEnvsError> {
        Ok(())
    }

    fn exec(&self, spec: &Spec) -> Result<(), ExecutorError> {
        let failure = match self.run(spec) {
            Ok(never) => match never {},
            Err(reason) => reason,
        };
        self.report(&failure);
        std::process::exit(START_FAILED);
    }
}

impl PodExecutor {
    /// Returns only if the program could not be executed.
    pub(super) fn run(&self, spec: &Spec) -> Result<Infallible, String> {
        let process = spec.process().as_ref();
        let args = process.and_then(|process| process.args().as_deref()).unwrap_or_default();
        let env = process.and_then(|process| process.env().as_deref()).unwrap_or_default();
        let no_new_privs = process.and_then(|process| process.no_new_privileges()) == Some(true);
        let user = process.ok_or("config.json does not have a process")?.user();
        // The shim has set it, but a change of user resets it to the host's `fs.suid_dumpable`.
        nix::sys::prctl::set_dumpable(false)
            .map_err(|errno| format!("become non-dumpable: {errno}"))?;
        privileges::confirm_user(user)?;
        if self.is_first {
            mount_check::check(spec)?;
        } else {
            inherited::replace_null_input().map_err(|error| format!("standard input: {error}"))?;
        }
        inherited::reset();
        if self.tty {
            terminal::attach().map_err(|error| format!("terminal: {error}"))?;
        }
        if self.covers_dev {
            let flags = MsFlags::MS_BIND | MsFlags::MS_REC;
            mount(Some(DEFERRED_DEV), "/dev", None::<&str>, flags, None::<&str>)
                .map_err(|errno| format!("mount /dev: {errno}"))?;
        }
        inherited::close_descriptors(self.error_pipe)
            .map_err(|errno| format!("close the shim's descriptors: {errno}"))?;
        let seccomp = self.seccomp.as_deref();
        if let Some(filter) = seccomp.filter(|_| !no_new_privs) {
            privileges::install(filter)?;
        }
        privileges::set_capabilities(self.capabilities)?;
        if self.ends_with_shim {
            // After the change of user and capabilities, which resets it.
            let _ = nix::sys::prctl::set_pdeathsig(Signal::SIGKILL);
        }
        let path = lookup(args, env)?;
        let program = Program::new(&path, args, env)?;
        if let Some(filter) = seccomp.filter(|_| no_new_privs) {
            privileges::install(filter)?;
        }
        let errno = match nix::unistd::execve(&program.path, &program.args, &program.env) {
            Ok(never) => match never {},
            Err(errno) => errno,
        };
        Err(format!("exec {path:?}: {}", errno_text(errno)))
    }

    pub(super) fn report(&self, reason: &str) {
        // SAFETY: the shim keeps the pipe open until the container is started.
        let pipe = unsafe { BorrowedFd::borrow_raw(self.error_pipe) };
        let _ = nix::unistd::write(pipe, reason.as_bytes());
    }
}

/// Reads the error message that the process has written to the pipe. A successful exec closes the
/// pipe without one.
pub(super) fn reported_error(mut errors: &File) -> Option<String> {
    let mut fds = [PollFd::new(errors.as_fd(), PollFlags::POLLIN)];
    let ready = poll(&mut fds, PollTimeout::from(EXEC_TIMEOUT_MS));
    if !ready.is_ok_and(|ready| ready > 0) {
        return Some("timed out waiting for the process to execute its program".to_owned());
    }
    let mut bytes = vec![];
    let _ = (&mut errors).take(ERROR_LIMIT).read_to_end(&mut bytes);
    let text = String::from_utf8_lossy(&bytes).trim().to_owned();
    (!text.is_empty()).then_some(text)
}

/// Arguments of the exec.
struct Program {
    path: CString,
    args: Vec<CString>,
    env: Vec<CString>,
}

impl Program {
    fn new(path: &Path, args: &[String], env: &[String]) -> Result<Self, String> {
        // Not quoted: it may be a Secret's.
        let refusal = |_| "an argument or an environment variable has a zero byte".to_owned();
        let text = |text: &str| CString::new(text).map_err(refusal);
        let all = |texts: &[String]| -> Result<Vec<CString>, String> {
            texts.iter().map(|one| text(one)).collect()
        };
        Ok(Self { path: text(&path.to_string_lossy())?, args: all(args)?, env: all(env)? })
    }
}

fn errno_text(errno: nix::Error) -> &'static str {
    match errno {
        nix::Error::ENOEXEC => "exec format error",
        nix::Error::ENOENT => "no such file or directory",
        nix::Error::EACCES => "permission denied",
        other => other.desc(),
    }
}

/// Finds the program on PATH, with runc's error messages.
fn lookup(args: &[String], env: &[String]) -> Result<PathBuf, String> {
    let Some(name) = args.first().filter(|name| !name.is_empty()) else {
        return Err("no command specified".to_owned());
    };
    if name.contains('/') {
        let path = PathBuf::from(name);
        return match is_program(&path) {
            Ok(()) => Ok(path),
            Err(reason) => Err(format!("{NO_PROGRAM}{name:?}: stat {name}: {reason}")),
        };
    }
    let path = env.iter().find_map(|pair| pair.strip_prefix("PATH=")).unwrap_or("");
    let mut denied = false;
    for directory in path.split(':').filter(|directory| !directory.is_empty()) {
        let candidate = Path::new(directory).join(name);
        match is_program(&candidate) {
            Ok(()) => return Ok(candidate),
            Err(reason) => denied |= reason == NotProgram::Denied,
        }
    }
    Err(match denied {
        true => format!("{NO_PROGRAM}{name:?}: permission denied"),
        false => format!("{NO_PROGRAM}{name:?}: executable file not found in $PATH"),
    })
}

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
enum NotProgram {
    #[error("is a directory")]
    Directory,
    #[error("permission denied")]
    Denied,
    #[error("no such file or directory")]
    Missing,
    #[error("{0}")]
    Other(nix::Error),
}

fn is_program(path: &Path) -> Result<(), NotProgram> {
    match std::fs::metadata(path) {
        Ok(metadata) if metadata.is_dir() => Err(NotProgram::Directory),
        Ok(metadata) if metadata.permissions().mode() & 0o111 == 0 => Err(NotProgram::Denied),
        Ok(_) => Ok(()),
        Err(error) if error.kind() == ErrorKind::PermissionDenied => Err(NotProgram::Denied),
        Err(error) => Err(match error.raw_os_error().map(nix::Error::from_raw) {
            None | Some(nix::Error::ENOENT) => NotProgram::Missing,
            Some(errno) => NotProgram::Other(errno),
        }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn find(args: &[&str], path: &str) -> Result<PathBuf, String> {
        let args: Vec<String> = args.iter().map(ToString::to_string).collect();
        lookup(&args, &[format!("PATH={path}")])
    }

    #[test]
    fn programs_are_found_on_the_path() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let at = |name: &str| dir.path().join(name);
        std::fs::write(at("tool"), "").unwrap();
        std::fs::set_permissions(at("tool"), PermissionsExt::from_mode(0o755)).unwrap();
        std::fs::write(at("data"), "").unwrap();
        std::fs::set_permissions(at("data"), PermissionsExt::from_mode(0o644)).unwrap();
        let path = format!("/nonexistent:{}", dir.path().display());

        assert_eq!(find(&["tool", "x"], &path), Ok(at("tool")));
        let refusal = |name: &str| find(&[name], &path).unwrap_err();
        assert_eq!(refusal("foo"), "exec: \"foo\": executable file not found in $PATH");
        assert_eq!(refusal("data"), "exec: \"data\": permission denied");
        assert_eq!(
            refusal("/no/such"),
            "exec: \"/no/such\": stat /no/such: no such file or directory"
        );
        assert!(refusal("/tmp").ends_with("is a directory"));
        assert_eq!(find(&[], &path).unwrap_err(), "no command specified");
    }
}
