//! The reaper of a temporary cluster: a process that removes what the cluster has left, however it ended.
//!
//! It is this binary, started with the data directory. It waits for the directory's lock, which the kernel
//! releases when the cluster's process ends, by whatever cause. It has no thread and no async runtime until then.
//!
//! Rejected: removal by the cluster's own process. That needs a process that ends in order.

use std::ffi::OsString;
use std::fs::File;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitCode, Stdio};

use anyhow::Context;
use nix::sys::signal::{SigHandler, SigSet, SigmaskHow, Signal, signal};
use rustix::fs::{FlockOperation, flock};
use rustix::io::Errno;

/// Hidden command that runs the reaper.
pub const COMMAND: &str = "reaper";
/// Signals that are sent to all processes of a terminal or a service, and are meant for the cluster.
const IGNORED: [Signal; 4] = [Signal::SIGINT, Signal::SIGTERM, Signal::SIGHUP, Signal::SIGQUIT];

/// The running reaper of this process's data directory.
pub struct Reaper {
    process: Child,
    data_dir: PathBuf,
}

/// The former signal mask, which is restored on drop. The signals that have come meanwhile are delivered then.
pub struct DeferredSignals(SigSet);

impl Drop for DeferredSignals {
    fn drop(&mut self) {
        let _ = self.0.thread_set_mask(); // Fails only for an invalid operation.
    }
}

impl Reaper {
    /// Holds back the signals that end a cluster. Must be called before any thread exists.
    pub fn defer_signals() -> nix::Result<DeferredSignals> {
        SigSet::from_iter(IGNORED).thread_swap_mask(SigmaskHow::SIG_BLOCK).map(DeferredSignals)
    }

    /// Starts it. `lock` is the locked file, which it opens anew.
    pub fn start(data_dir: &Path, lock: &Path) -> anyhow::Result<Self> {
        // Not by its path: the file may have been replaced, or be out of this user's reach.
        let mut command = Command::new("/proc/self/exe");
        command
            .arg0("coracle")
            .arg(COMMAND)
            .arg(data_dir)
            .current_dir("/")
            .stdin(File::open(lock).with_context(|| format!("cannot open {}", lock.display()))?)
            .stdout(Stdio::null());
        let detach = || {
            nix::unistd::setsid()?;
            for ignored in IGNORED {
                // SAFETY: SIG_IGN installs no handler.
                unsafe { signal(ignored, SigHandler::SigIgn) }?;
            }
            Ok(())
        };
        // SAFETY: the closure makes system calls only, which are allowed between fork and exec.
        unsafe { command.pre_exec(detach) };
        let process = command.spawn().context("cannot start the process that removes it again")?;
        Ok(Self { process, data_dir: data_dir.to_owned() })
    }

    /// Waits until everything is removed. The caller has released the lock.
    pub fn wait(mut self) -> anyhow::Result<()> {
        let status = self.process.wait();
        if status.is_ok_and(|status| status.success()) {
            return Ok(());
        }
        // It was killed, or has failed: another attempt, whose error can be returned.
        super::remove_temporary(&self.data_dir)
    }
}

/// Runs the reaper: the lock is its standard input, the data directory its only argument.
pub fn run(arguments: impl IntoIterator<Item = OsString>) -> ExitCode {
    // Not found by `pkill coracle`, which is one of the ends that it is there for.
    let _ = nix::sys::prctl::set_name(c"reaper");
    let mut arguments = arguments.into_iter();
    let (Some(data_dir), None) = (arguments.next(), arguments.next()) else {
        eprintln!("reaper: expected one argument, a temporary data directory");
        return local::exit::usage();
    };
    let lock = std::io::stdin();
    while flock(&lock, FlockOperation::LockExclusive) == Err(Errno::INTR) {}
    let data_dir = Path::new(&data_dir);
    run_process::host::rootless::enter_for_removal(&data_dir.join("runtime"));
    local::exit::of_result(super::remove_temporary(data_dir))
}
