//! The runtime's side of the template process, which forks the shims (see `shim::template`).

use std::fs::File;
use std::io::{self, Read};
use std::os::fd::OwnedFd;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use rustix::process::{Pid, WaitOptions, waitpid};
use tokio::signal::unix::{Signal, SignalKind, signal};

use super::descriptors::{self, Ends};
use super::protocol::StreamKind;
use super::sealed::SealedProgram;
use super::shim::TEMPLATE;

/// Time for a reply, which includes the template's start from a slow disk.
const TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Debug)]
pub(crate) struct ShimTemplate {
    name: PathBuf,
    program: SealedProgram,
    /// `None` before the first pod, and after a failure.
    process: Mutex<Option<Process>>,
}

#[derive(Debug)]
struct Process {
    socket: UnixStream,
    child: Child,
    /// False if it is in the node's cgroup.
    is_placed: bool,
}

/// Waits for the end, because a node without root removes its cgroup next, in which the template is.
impl Drop for Process {
    fn drop(&mut self) {
        if matches!(self.child.try_wait(), Ok(None))
            && let Err(error) = self.child.kill().and_then(|()| self.child.wait())
        {
            tracing::debug!(%error, "the shims' template was not stopped");
        }
    }
}

impl ShimTemplate {
    /// Blocking.
    pub(crate) fn open(program: &Path) -> io::Result<Self> {
        let (name, program) = (program.to_owned(), SealedProgram::open(program)?);
        Ok(Self { name, program, process: Mutex::default() })
    }

    /// Starts the template unless it runs, and has `place` move it before its first fork. `directory` is that
    /// of any sandbox. Blocking.
    pub(crate) fn start_in(
        &self,
        directory: &Path,
        place: impl FnOnce(u32) -> io::Result<()>,
    ) -> io::Result<()> {
        let mut kept = self.process.lock().unwrap_or_else(PoisonError::into_inner);
        kept.take_if(|process| !process.is_placed || !matches!(process.child.try_wait(), Ok(None)));
        if kept.is_none() {
            let mut process = self.start(directory.as_os_str().len())?;
            place(process.child.id())?;
            process.is_placed = true;
            *kept = Some(process);
        }
        Ok(())
    }

    /// Starts the shim of a sandbox with its first connection, and a task that reaps it. The directories of
    /// all calls must have one length. Blocking, on a thread of the async runtime.
    pub(crate) fn fork(&self, directory: &Path, connection: UnixStream) -> io::Result<()> {
        let log = File::create(directory.join("shim.log"))?;
        let ends: Ends =
            vec![(StreamKind::Stdin, connection.into()), (StreamKind::Stderr, log.into())];
        let exits = signal(SignalKind::child())?;
        let reply = self.exchange(directory.as_os_str().as_bytes(), &ends)?;
        let pid =
            Pid::from_raw(reply.max(0)).ok_or_else(|| io::Error::from_raw_os_error(-reply))?;
        base::task::spawn(reap(pid, exits));
        Ok(())
    }

    /// A template that has been killed is replaced. A request that was sent is never repeated, so that no
    /// sandbox gets two shims.
    fn exchange(&self, request: &[u8], ends: &Ends) -> io::Result<i32> {
        let mut kept = self.process.lock().unwrap_or_else(PoisonError::into_inner);
        let mut process = match kept.take() {
            Some(process) if descriptors::send(&process.socket, request, ends).is_ok() => process,
            Some(_) | None => {
                let process = self.start(request.len())?;
                descriptors::send(&process.socket, request, ends)?;
                process
            }
        };
        let mut reply = [0; 4];
        let read = process.socket.read_exact(&mut reply);
        read.map_err(|error| {
            io::Error::other(format!("no reply of the shims' template: {error}"))
        })?;
        *kept = Some(process);
        Ok(i32::from_ne_bytes(reply))
    }

    fn start(&self, argument_bytes: usize) -> io::Result<Process> {
        let (ours, theirs) = UnixStream::pair()?;
        ours.set_read_timeout(Some(TIMEOUT))?;
        let mut command = Command::new(self.program.path()?);
        command
            .arg0(&self.name)
            .args(["shim".to_owned(), format!("{TEMPLATE:argument_bytes$}")])
            .env_clear()
            .current_dir("/")
            .stdin(Stdio::from(OwnedFd::from(theirs)))
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            // Ctrl-C on a terminal must not reach it.
            .process_group(0);
        Ok(Process { socket: ours, child: command.spawn()?, is_placed: false })
    }
}

async fn reap(shim: Pid, mut exits: Signal) {
    while matches!(waitpid(Some(shim), WaitOptions::NOHANG), Ok(None)) {
        if exits.recv().await.is_none() {
            return;
        }
    }
}
