//! The connection to systemd-logind over the system bus.

use std::io::{self, IoSliceMut};
use std::os::fd::{AsRawFd, FromRawFd, OwnedFd, RawFd};
use std::path::Path;
use std::time::Duration;

use nix::sys::socket::{ControlMessageOwned, MsgFlags, recvmsg};
use tokio::io::{AsyncReadExt, AsyncWriteExt, Interest};
use tokio::net::UnixStream;

use super::dbus::{self, Message};

const BUS: &str = "org.freedesktop.DBus";
const LOGIND: &str = "org.freedesktop.login1";
const MANAGER: &str = "org.freedesktop.login1.Manager";
const SIGNAL: &str = "PrepareForShutdown";
/// The default of D-Bus clients.
const TIMEOUT: Duration = Duration::from_secs(25);

pub struct Logind {
    stream: UnixStream,
    buffer: Vec<u8>,
    serial: u32,
    /// The last one received.
    descriptor: Option<OwnedFd>,
    /// A signal that has not been returned yet.
    signal: Option<bool>,
}

impl Logind {
    pub async fn connect(bus: &Path) -> io::Result<Self> {
        let mut stream = UnixStream::connect(bus).await?;
        tokio::time::timeout(TIMEOUT, authenticate(&mut stream)).await??;
        let mut this =
            Self { stream, buffer: Vec::new(), serial: 0, descriptor: None, signal: None };
        this.call(BUS, &format!("{BUS}.Hello"), &[]).await?;
        let rule =
            format!("type='signal',sender='{LOGIND}',interface='{MANAGER}',member='{SIGNAL}'");
        this.call(BUS, &format!("{BUS}.AddMatch"), &[&rule]).await?;
        Ok(this)
    }

    pub async fn max_delay(&mut self) -> io::Result<Duration> {
        let variant = self
            .call(LOGIND, &format!("{BUS}.Properties.Get"), &[MANAGER, "InhibitDelayMaxUSec"])
            .await?;
        Ok(Duration::from_micros(variant.last_chunk().copied().map_or(0, u64::from_le_bytes)))
    }

    /// A shutdown waits until the descriptor is closed.
    pub async fn inhibit(&mut self) -> io::Result<OwnedFd> {
        let arguments = ["shutdown", "kubelet", "Pods need time to end", "delay"];
        self.call(LOGIND, &format!("{MANAGER}.Inhibit"), &arguments).await?;
        self.descriptor.take().ok_or_else(|| io::Error::other("Inhibit has returned no lock"))
    }

    /// Waits until a shutdown begins (true) or is cancelled.
    pub async fn is_shutting_down(&mut self) -> io::Result<bool> {
        loop {
            if let Some(begins) = self.signal.take() {
                return Ok(begins);
            }
            self.receive().await?;
        }
    }

    async fn call(
        &mut self,
        service: &str,
        method: &str,
        arguments: &[&str],
    ) -> io::Result<Vec<u8>> {
        self.serial += 1;
        self.stream.write_all(&dbus::call(self.serial, service, method, arguments)).await?;
        loop {
            let Message { kind, body, .. } =
                tokio::time::timeout(TIMEOUT, self.receive()).await??;
            match kind {
                dbus::RETURN => return Ok(body),
                dbus::ERROR => {
                    return Err(io::Error::other(format!(
                        "{method}: {}",
                        dbus::string(&body).unwrap_or_default()
                    )));
                }
                _ => {}
            }
        }
    }

    async fn receive(&mut self) -> io::Result<Message> {
        loop {
            if let Some(message) = dbus::take(&mut self.buffer)? {
                // The bus checks the sender of broadcasts only; any user can address a signal to us.
                if message.kind == dbus::SIGNAL
                    && message.member == SIGNAL
                    && message.destination.is_empty()
                {
                    self.signal = Some(message.body.starts_with(&[1]));
                }
                return Ok(message);
            }
            let read = || read(&self.stream, &mut self.buffer, &mut self.descriptor);
            self.stream.async_io(Interest::READABLE, read).await?;
        }
    }
}

async fn authenticate(stream: &mut UnixStream) -> io::Result<()> {
    let uid = nix::unistd::geteuid().to_string();
    let hex: Vec<_> = uid.bytes().map(|digit| format!("{digit:x}")).collect();
    let auth = format!("\0AUTH EXTERNAL {}\r\n", hex.concat());
    for (line, success) in [(auth.as_str(), "OK"), ("NEGOTIATE_UNIX_FD\r\n", "AGREE_UNIX_FD")] {
        stream.write_all(line.as_bytes()).await?;
        for expected in success.bytes() {
            if stream.read_u8().await? != expected {
                return Err(io::Error::other("the bus refuses this process"));
            }
        }
        while stream.read_u8().await? != b'\n' {}
    }
    stream.write_all(b"BEGIN\r\n").await
}

fn read(
    stream: &UnixStream,
    buffer: &mut Vec<u8>,
    descriptor: &mut Option<OwnedFd>,
) -> io::Result<()> {
    // Room for the kernel's maximum: descriptors of a truncated message could not be closed.
    let (mut chunk, mut control) = ([0; 1024], nix::cmsg_space!([RawFd; 253]));
    let mut slices = [IoSliceMut::new(&mut chunk)];
    let received = recvmsg::<()>(
        stream.as_raw_fd(),
        &mut slices,
        Some(&mut control),
        MsgFlags::MSG_CMSG_CLOEXEC,
    )?;
    for message in received.cmsgs()? {
        let ControlMessageOwned::ScmRights(descriptors) = message else { continue };
        for raw in descriptors {
            // SAFETY: the kernel has just made this descriptor, and nothing else knows it.
            *descriptor = Some(unsafe { OwnedFd::from_raw_fd(raw) });
        }
    }
    let length = received.bytes;
    buffer.extend(&chunk[..length]);
    if length == 0 { Err(io::ErrorKind::UnexpectedEof.into()) } else { Ok(()) }
}
