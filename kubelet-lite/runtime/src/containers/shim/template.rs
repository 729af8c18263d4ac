//! The process of which a node's shims are forks.
//!
//! An exec of this program relocates more than a MiB of pointers, which is most of a shim's memory. Forks
//! of one process share those pages. Each fork becomes a child of the node and takes the command line of a
//! shim, by which `clean` finds it, so nothing else tells it from one that was executed.
//!
//! Standard input is the node's socket, and the process ends with it. A request is a sandbox's directory,
//! with the shim's first connection and its log as descriptors. The reply is the pid, or the negated errno.

use std::ffi::{OsStr, c_char};
use std::os::fd::OwnedFd;
use std::os::unix::ffi::OsStrExt;
use std::{io, panic, ptr, slice};

use nix::sched::CloneFlags;
use nix::unistd::{Pid, dup2_stderr, dup2_stdin, setpgid};
use rustix::mm::{MapFlags, MprotectFlags, ProtFlags, mmap_anonymous, mprotect};

use crate::containers::descriptors;

/// The argument of a template, before the spaces that make it as long as a sandbox's directory.
pub(crate) const TEMPLATE: &str = "template";
/// As a main thread's. Only the pages that a shim touches take memory.
const STACK_BYTES: usize = 8 << 20;
/// A multiple of every size of pages.
const GUARD_BYTES: usize = 64 << 10;

unsafe extern "C" {
    /// The first word of the command line, in glibc and musl.
    static program_invocation_name: *mut c_char;
}

/// Forks a shim for each request, until the node has gone.
pub(super) fn serve(argument_bytes: usize) -> io::Result<()> {
    super::oom::yield_to_node();
    let (stack, mut directory) = (map_stack()?, vec![0; argument_bytes]);
    loop {
        let mut fds = Vec::new();
        match descriptors::receive(&io::stdin(), &mut directory, &mut fds)? {
            0 => return Ok(()),
            read if read == argument_bytes => {}
            _ => return Err(io::Error::other("a directory of another length")),
        }
        let shim = Box::new(|| {
            let run = || become_shim(&directory, std::mem::take(&mut fds)).and_then(super::serve);
            // A panic must not unwind into the C library.
            panic::catch_unwind(panic::AssertUnwindSafe(run)).map_or(1, super::exit_code) as isize
        });
        // SAFETY: this process has one thread, and the child gets a copy of its memory, with the stack.
        let forked = unsafe {
            nix::sched::clone(shim, stack, CloneFlags::CLONE_PARENT, Some(nix::libc::SIGCHLD))
        };
        let reply = forked.map_or_else(|errno| -(errno as i32), Pid::as_raw);
        nix::unistd::write(io::stdin(), &reply.to_ne_bytes())?;
    }
}

/// The stack of the forks. Only `clone` can give one to the node, and it takes a new stack.
fn map_stack() -> io::Result<&'static mut [u8]> {
    let (access, flags) = (ProtFlags::READ | ProtFlags::WRITE, MapFlags::PRIVATE | MapFlags::STACK);
    // SAFETY: the kernel places the mapping, which is zeroed, never unmapped, and has no other reference.
    unsafe {
        let guard = mmap_anonymous(ptr::null_mut(), GUARD_BYTES + STACK_BYTES, access, flags)?;
        mprotect(guard, GUARD_BYTES, MprotectFlags::empty())?;
        Ok(slice::from_raw_parts_mut(guard.cast::<u8>().add(GUARD_BYTES), STACK_BYTES))
    }
}

/// Gives a fork what an executed shim has, and returns its argument.
fn become_shim(directory: &[u8], fds: Vec<OwnedFd>) -> io::Result<&OsStr> {
    let [connection, log] = fds.as_slice() else {
        return Err(io::Error::other("a request without its descriptors"));
    };
    dup2_stderr(log)?;
    dup2_stdin(connection)?;
    setpgid(Pid::from_raw(0), Pid::from_raw(0))?;
    replace_last_argument(directory)?;
    Ok(OsStr::from_bytes(directory))
}

/// Changes `/proc/self/cmdline`, which shows the memory of the arguments.
fn replace_last_argument(new: &[u8]) -> io::Result<()> {
    let words: Vec<_> = std::env::args_os().collect();
    let line = words.iter().map(|word| word.as_bytes()).collect::<Vec<_>>().join(&0_u8);
    // SAFETY: the kernel has laid the words out in writable memory, one after the other with a zero
    // between them. The one thread of this process has no other reference to them.
    let shown =
        unsafe { slice::from_raw_parts_mut(program_invocation_name.cast::<u8>(), line.len()) };
    if *shown != *line {
        return Err(io::Error::other("the command line is not where the C library says"));
    }
    shown[line.len() - new.len()..].copy_from_slice(new);
    Ok(())
}
