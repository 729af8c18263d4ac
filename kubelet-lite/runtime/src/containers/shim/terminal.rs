//! A container's terminal, from its own `/dev/pts` as in runc: programs find its name there, and it is
//! `/dev/console`.
//!
//! The shim opens the master while the new process waits for its start. The process then opens the other
//! side, which is the first terminal in the container.

use std::fs::File;
use std::io::{self, IsTerminal};
use std::os::fd::{AsRawFd, FromRawFd, OwnedFd};

use nix::errno::Errno;
use nix::libc;
use nix::mount::{MsFlags, mount};
use nix::sys::statfs::{DEVPTS_SUPER_MAGIC, fstatfs};
use nix::unistd::{dup2_stderr, dup2_stdin, dup2_stdout, fchown, geteuid};
use runtime_contract::host::kernel::openat2;
use rustix::fs::{Mode, OFlags, ResolveFlags};

const FIRST: &str = "/dev/pts/0";
const CONSOLE: &str = "/dev/console";

/// Opens the master of a new terminal in the container of `pid`, non-blocking.
pub(super) fn open(pid: i32) -> io::Result<OwnedFd> {
    let root = File::open(format!("/proc/{pid}/root"))?;
    // The terminal belongs to its opener, who has to exist in the pod's user namespace.
    let own = nix::unistd::setfsuid(rustix::fs::fstat(&root)?.st_uid.into());
    let master = open_device(&root, "ptmx", OFlags::NONBLOCK);
    nix::unistd::setfsuid(own);
    let master = master?;
    let unlocked: libc::c_int = 0;
    // SAFETY: the call reads one number.
    let result = unsafe { libc::ioctl(master.as_raw_fd(), libc::TIOCSPTLCK, &raw const unlocked) };
    Errno::result(result)?;
    Ok(master)
}

/// Opens a device in `/dev/pts` below `root`. A volume in that place could hold links and any device.
fn open_device(root: &File, name: &str, flags: OFlags) -> io::Result<OwnedFd> {
    let path = OFlags::PATH | OFlags::DIRECTORY | OFlags::CLOEXEC;
    let directory = openat2(root, "dev/pts", path, Mode::empty(), ResolveFlags::IN_ROOT)?;
    if fstatfs(&directory)?.filesystem_type() != DEVPTS_SUPER_MAGIC {
        return Err(io::Error::other("a volume covers /dev/pts; choose another mountPath"));
    }
    let flags = flags | OFlags::RDWR | OFlags::NOCTTY | OFlags::CLOEXEC;
    Ok(openat2(&directory, name, flags, Mode::empty(), ResolveFlags::NO_XDEV)?)
}

/// Opens the other side of a terminal without its name, which a running container could redirect.
pub(super) fn open_peer(master: &OwnedFd) -> io::Result<OwnedFd> {
    let flags = libc::O_RDWR | libc::O_NOCTTY | libc::O_CLOEXEC;
    // SAFETY: the call has no memory arguments, and returns a new descriptor.
    unsafe {
        let peer = Errno::result(libc::ioctl(master.as_raw_fd(), libc::TIOCGPTPEER, flags))?;
        Ok(OwnedFd::from_raw_fd(peer))
    }
}

/// Gives this process the terminal: as its standard streams, as the controlling one, and as the console.
/// Needs the capabilities that the container may not have.
pub(super) fn attach() -> io::Result<()> {
    if io::stdin().is_terminal() {
        // A command of exec, which has a terminal of its own.
        return Ok(rustix::process::ioctl_tiocsctty(io::stdin())?);
    }
    let terminal = open_device(&File::open("/")?, "0", OFlags::empty())?;
    fchown(&terminal, Some(geteuid()), None)?;
    match File::options().write(true).create_new(true).open(CONSOLE) {
        // Privileged containers have the host's.
        Err(error) if error.kind() != io::ErrorKind::AlreadyExists => return Err(error),
        _ => {}
    }
    mount(Some(FIRST), CONSOLE, None::<&str>, MsFlags::MS_BIND, None::<&str>)?;
    rustix::process::ioctl_tiocsctty(&terminal)?;
    dup2_stdin(&terminal)?;
    dup2_stdout(&terminal)?;
    dup2_stderr(&terminal)?;
    Ok(())
}
