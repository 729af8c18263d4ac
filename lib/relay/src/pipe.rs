//! The few pipes of a process, which relays borrow while bytes flow.

use std::io;
use std::os::fd::{AsFd, OwnedFd};
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{LazyLock, Mutex, MutexGuard, PoisonError};

use rustix::process::{Resource, getrlimit};
use tokio::net::TcpStream;

/// Once a user's pipes have 64 MiB, the kernel makes all further ones tiny, also for other programs. These have 8 MiB.
const MAX_PIPES: usize = 32;
#[cfg(target_os = "linux")]
const PIPE_BYTES: usize = crate::direction::LARGEST_CHUNK;
/// Pipes stay far within the reserve of descriptors that connections leave.
const FILES_FOR_ONE_PIPE: u64 = 128;
/// Empty pipes that stay open.
const MAX_SPARE: usize = 2;

static LIMIT: LazyLock<usize> = LazyLock::new(|| {
    let files = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
    usize::try_from(files / FILES_FOR_ONE_PIPE).unwrap_or(MAX_PIPES).min(MAX_PIPES)
});
static OPEN: AtomicUsize = AtomicUsize::new(0);
static SPARE: Mutex<Vec<Pipe>> = Mutex::new(Vec::new());

fn spare() -> MutexGuard<'static, Vec<Pipe>> {
    SPARE.lock().unwrap_or_else(PoisonError::into_inner)
}

/// One that is dropped is closed, so the bytes of one connection never reach another.
pub(crate) struct Pipe {
    reader: OwnedFd,
    writer: OwnedFd,
    length: usize,
}

impl Pipe {
    /// `None` if all are in use, or the system has none.
    pub fn borrow() -> Option<Self> {
        if let Some(pipe) = spare().pop() {
            return Some(pipe);
        }
        OPEN.try_update(Relaxed, Relaxed, |open| (open < *LIMIT).then_some(open + 1)).ok()?;
        let Ok((reader, writer)) = open() else {
            OPEN.fetch_sub(1, Relaxed);
            return None;
        };
        Some(Self { reader, writer, length: 0 })
    }

    pub fn give_back(self) {
        let mut spare = spare();
        if self.is_empty() && spare.len() < MAX_SPARE {
            spare.push(self);
        }
    }

    pub fn is_empty(&self) -> bool {
        self.length == 0
    }

    pub fn fill(&mut self, source: &TcpStream, limit: usize) -> io::Result<usize> {
        splice(source, &self.writer, limit).inspect(|moved| self.length += moved)
    }

    pub fn drain(&mut self, sink: &TcpStream) -> io::Result<usize> {
        splice(&self.reader, sink, self.length).inspect(|moved| self.length -= moved)
    }

    pub fn take_bytes(&mut self) -> io::Result<Vec<u8>> {
        let mut bytes = vec![0; self.length];
        while !self.is_empty() {
            let start = bytes.len() - self.length;
            self.length -= rustix::io::read(&self.reader, &mut bytes[start..])?;
        }
        Ok(bytes)
    }
}

impl Drop for Pipe {
    fn drop(&mut self) {
        OPEN.fetch_sub(1, Relaxed);
    }
}

#[cfg(target_os = "linux")]
fn open() -> io::Result<(OwnedFd, OwnedFd)> {
    use rustix::pipe::{PipeFlags, fcntl_setpipe_size, pipe_with};

    let (reader, writer) = pipe_with(PipeFlags::CLOEXEC | PipeFlags::NONBLOCK)?;
    // A pipe of the usual size only needs more calls.
    fcntl_setpipe_size(&writer, PIPE_BYTES).ok();
    Ok((reader, writer))
}

#[cfg(target_os = "linux")]
fn splice(from: impl AsFd, to: impl AsFd, limit: usize) -> io::Result<usize> {
    Ok(rustix::pipe::splice(from, None, to, None, limit, rustix::pipe::SpliceFlags::NONBLOCK)?)
}

#[cfg(not(target_os = "linux"))]
fn open() -> io::Result<(OwnedFd, OwnedFd)> {
    Err(io::ErrorKind::Unsupported.into())
}

#[cfg(not(target_os = "linux"))]
fn splice(_from: impl AsFd, _to: impl AsFd, _limit: usize) -> io::Result<usize> {
    Err(io::ErrorKind::Unsupported.into())
}
