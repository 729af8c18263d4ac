//! Attributes that the process inherits from the shell that started it, reset so that nothing depends on them.

use nix::sys::signal::{SigHandler, SigSet, Signal, signal};
use rustix::fs::Mode;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit, umask};

/// Containers inherit the limit, and some programs visit every possible descriptor at their start.
const MAX_OPEN_FILES: u64 = 1 << 20;
/// `OPEN_MAX`. macOS may refuse more, whatever the hard limit is.
const MACOS_OPEN_FILES: u64 = 10_240;

/// Raises the soft limit of open files to the hard one, as every Go program does.
pub fn raise_open_files() {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    let wanted = maximum.unwrap_or(MAX_OPEN_FILES).min(MAX_OPEN_FILES);
    // On Linux the first cannot fail.
    for limit in [wanted, wanted.min(MACOS_OPEN_FILES)] {
        if current.is_none_or(|current| current >= limit)
            || setrlimit(Resource::Nofile, Rlimit { current: Some(limit), maximum }).is_ok()
        {
            return;
        }
    }
}

/// For commands that make what pods see. Secrets are written with modes of their own, in a closed directory.
/// Must be called before any thread exists.
pub fn reset() {
    umask(Mode::from_raw_mode(0o022));
    // SAFETY: no other thread reads the environment, and the default action runs no code.
    unsafe {
        // Messages of the programs that we run become part of ours.
        std::env::set_var("LC_ALL", "C");
        // If it is ignored, children have no exit code.
        let _ = signal(Signal::SIGCHLD, SigHandler::SigDfl);
    }
    let _ = SigSet::empty().thread_set_mask(); // Fails only for an invalid operation.
}

/// Replaces this process by a new one with the same command line. Returns only on failure.
pub fn start_again() -> anyhow::Error {
    use std::os::unix::process::CommandExt;

    let mut arguments = std::env::args_os();
    let name = arguments.next().unwrap_or_default();
    // The file may have been replaced by an upgrade.
    let program = std::env::current_exe().ok().filter(|path| path.exists());
    let error = std::process::Command::new(program.unwrap_or_else(|| (&name).into()))
        .arg0(name)
        .args(arguments)
        .envs(local::service::notify::variable())
        .exec();
    anyhow::Error::from(error).context("cannot start this program again; start it by hand")
}
