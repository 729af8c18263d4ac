//! A thread that cannot run `sync`.
//!
//! sled runs that program twice whenever it opens a database. It would write out every file system
//! of the host for each checkpoint, hold up the log's own syncs, and hang on a dead network mount.
//! The database does not need it: it syncs its own files, and is checked when it is read.

use std::io;

/// Runs `work` in a new thread, which can run no program if the kernel has filters.
pub(super) fn without_sync<T: Send>(work: impl FnOnce() -> io::Result<T> + Send) -> io::Result<T> {
    std::thread::scope(|scope| {
        let thread = std::thread::Builder::new().spawn_scoped(scope, || {
            #[cfg(target_os = "linux")]
            if let Err(error) = refuse(nix::libc::SYS_execve as u32) {
                tracing::debug!(%error, "sled syncs all file systems");
            }
            work()
        })?;
        thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    })
}

/// Makes a system call fail, in this thread and in all that it starts.
#[cfg(target_os = "linux")]
fn refuse(call: u32) -> io::Result<()> {
    use nix::libc::{self, sock_filter, sock_fprog};

    let step = |code: u32, jf, k| sock_filter { code: code as u16, jt: 0, jf, k };
    let mut steps = [
        // The call's number is the first word.
        step(libc::BPF_LD | libc::BPF_W | libc::BPF_ABS, 0, 0),
        step(libc::BPF_JMP | libc::BPF_JEQ | libc::BPF_K, 1, call),
        step(libc::BPF_RET | libc::BPF_K, 0, libc::SECCOMP_RET_ERRNO | libc::EPERM as u32),
        step(libc::BPF_RET | libc::BPF_K, 0, libc::SECCOMP_RET_ALLOW),
    ];
    let program = sock_fprog { len: steps.len() as u16, filter: steps.as_mut_ptr() };
    rustix::thread::set_no_new_privs(true)?;
    let mode = libc::c_ulong::from(libc::SECCOMP_MODE_FILTER);
    // SAFETY: the program and its steps outlive the call, which copies them.
    match unsafe { libc::prctl(libc::PR_SET_SECCOMP, mode, &raw const program) } {
        0 => Ok(()),
        _ => Err(io::Error::last_os_error()),
    }
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    #[test]
    fn programs_are_refused_in_one_thread_only() {
        let run = || std::process::Command::new("true").status();
        assert_eq!(
            without_sync(run).map_err(|error| error.kind()),
            Err(io::ErrorKind::PermissionDenied)
        );
        assert!(run().expect("it runs").success());
    }
}
