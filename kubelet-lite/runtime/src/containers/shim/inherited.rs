//! Attributes that a process inherits from the shim, reset to what runc's containers have.
//!
//! Resource limits and the nice value are left alone: as with containerd, a container has those of the
//! service that runs it.

use std::io;
use std::os::fd::{OwnedFd, RawFd};

use nix::errno::Errno;
use nix::libc;
use nix::sys::signal::{SigSet, SigmaskHow, sigprocmask};
use runtime_contract::host::kernel::openat2;
use rustix::fs::{CWD, Mode, OFlags, ResolveFlags};
use rustix::thread::CpuSet;

use super::output::is_null_device;

/// `struct sigaction` of the kernel is at most four words on the supported architectures.
const SIGACTION_WORDS: usize = 4;
const SIGNAL_SET_BYTES: usize = 8;
const LAST_SIGNAL: i32 = 64;

/// To be called in the new process, shortly before it executes its program.
pub(super) fn reset() {
    reset_signals();
    rustix::process::umask(Mode::from_raw_mode(0o022));
    // The allocator of this program disables huge pages, and an exec would keep that.
    let _ = rustix::thread::disable_transparent_huge_pages(false);
    // All processors: the kernel leaves out those that the cgroup does not have.
    let mut all = CpuSet::new();
    (0..CpuSet::MAX_CPU).for_each(|cpu| all.set(cpu));
    let _ = rustix::thread::sched_setaffinity(None, &all);
    new_session_keyring();
}

/// Closes all descriptors but the standard streams and `kept`. The exec would close them only after it
/// has followed the program's path, which can lead through `/proc/self/fd`.
pub(super) fn close_descriptors(kept: RawFd) -> Result<(), Errno> {
    for (first, last) in [(3, kept - 1), (kept + 1, RawFd::MAX)] {
        if first <= last {
            // SAFETY: the process executes its program or exits, so no owner uses or drops one of them.
            Errno::result(unsafe { libc::syscall(libc::SYS_close_range, first, last, 0) })?;
        }
    }
    Ok(())
}

/// Replaces the host's `/dev/null` as standard input: the container's root could change its mode.
pub(super) fn replace_null_input() -> io::Result<()> {
    if !is_null_device(&io::stdin())? {
        return Ok(());
    }
    let flags = OFlags::RDWR | OFlags::NOCTTY | OFlags::CLOEXEC;
    let input = match openat2(CWD, "/dev/null", flags, Mode::empty(), ResolveFlags::NO_SYMLINKS) {
        Ok(own) if is_null_device(&own)? => own,
        // A pipe without a writer is as empty.
        _ => OwnedFd::from(io::pipe()?.0),
    };
    Ok(nix::unistd::dup2_stdin(input)?)
}

/// An ignored signal stays ignored through an exec, a blocked one stays blocked.
fn reset_signals() {
    let default = [0_usize; SIGACTION_WORDS];
    for signal in 1..=LAST_SIGNAL {
        // The system call, because the C library refuses the signals that it uses itself.
        // SAFETY: all zeros are the default action, which runs no code. SIGKILL and SIGSTOP fail.
        unsafe {
            libc::syscall(
                libc::SYS_rt_sigaction,
                signal,
                default.as_ptr(),
                std::ptr::null_mut::<usize>(),
                SIGNAL_SET_BYTES,
            )
        };
    }
    let _ = sigprocmask(SigmaskHow::SIG_SETMASK, Some(&SigSet::empty()), None);
}

/// Replaces the session keyring, which namespaces do not separate. Best effort: a user has a quota of
/// keyrings, and then keeps that of the shim, which is the pod's.
pub(super) fn new_session_keyring() {
    const KEYCTL_JOIN_SESSION_KEYRING: libc::c_long = 1;
    // SAFETY: without a name the call reads no memory.
    unsafe { libc::syscall(libc::SYS_keyctl, KEYCTL_JOIN_SESSION_KEYRING, 0) };
}
