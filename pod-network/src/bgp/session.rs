//! One session with a router.

use std::convert::Infallible;
use std::io;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::os::fd::AsRawFd;
use std::path::{Path, PathBuf};
use std::time::Duration;

use ipnet::Ipv4Net;
use nix::errno::Errno;
use nix::libc;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{ReadHalf, WriteHalf};
use tokio::net::{TcpSocket, TcpStream};
use tokio::time::timeout;

use super::Router;
use super::message::{self, HEADER_SIZE, HOLD_TIME, KEEPALIVE, NOTIFICATION, OPEN, frame};

const PORT: u16 = 179;
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
const OPEN_TIMEOUT: Duration = Duration::from_secs(HOLD_TIME as u64);
/// Code and subcode of a notification.
const BAD_PEER_AS: [u8; 2] = [2, 2];
const MAX_PASSWORD: usize = 80;

#[derive(Debug, thiserror::Error)]
pub enum Failure {
    #[error("no answer: check its address, and that both sides have the same password or none")]
    NoAnswer,
    #[error("it is in AS {0}: correct its ASN in Backend.Peers")]
    OtherAs(u32),
    #[error("it expects this node in another AS: correct Backend.ASN")]
    OwnAs,
    #[error("it ended the session with the error code and subcode {0:?}: see its log")]
    Notified(Vec<u8>),
    #[error("it has been silent for the hold time")]
    Silent,
    #[error("it does not speak BGP-4 with 4-octet AS numbers")]
    Protocol,
    #[error("--bgp-password-file: {0}")]
    Password(String),
    #[error("{0}: does it have this node as a neighbour?")]
    Io(#[from] io::Error),
}

#[derive(Clone, PartialEq)]
pub struct Session {
    pub router: Router,
    pub asn: u32,
    pub address: Ipv4Addr,
    pub subnet: Ipv4Net,
    pub password_file: Option<PathBuf>,
}

impl Session {
    /// Announces the range, calls `established`, and keeps the session until it fails.
    pub async fn run(&self, established: impl FnOnce()) -> Result<Infallible, Failure> {
        let mut stream = self.connect().await?;
        let (mut reader, mut writer) = stream.split();
        let hold = self.open(&mut reader, &mut writer).await?;
        let path = Some(self.asn).filter(|own| *own != self.router.asn.get());
        writer.write_all(&message::announcement(self.subnet, self.address, path)).await?;
        established();
        let listen = async {
            loop {
                receive(&mut reader, hold).await?;
            }
        };
        let keep_alive = async {
            loop {
                tokio::time::sleep(hold / 3).await;
                writer.write_all(&frame(KEEPALIVE, &[])).await?;
            }
        };
        tokio::select! {
            failed = listen => failed,
            failed = keep_alive => failed,
        }
    }

    async fn connect(&self) -> Result<TcpStream, Failure> {
        let (socket, router) = (TcpSocket::new_v4()?, SocketAddrV4::new(self.router.address, PORT));
        socket.bind((self.address, 0).into())?;
        if let Some(path) = &self.password_file {
            sign(&socket, router, path).map_err(Failure::Password)?;
        }
        Ok(timeout(CONNECT_TIMEOUT, socket.connect(router.into()))
            .await
            .map_err(|_| Failure::NoAnswer)??)
    }

    /// Returns the hold time that both have agreed on.
    async fn open(
        &self,
        reader: &mut ReadHalf<'_>,
        writer: &mut WriteHalf<'_>,
    ) -> Result<Duration, Failure> {
        writer.write_all(&message::open(self.asn, self.address)).await?;
        let (kind, body) = receive(reader, OPEN_TIMEOUT).await?;
        let open = message::read_open(&body).filter(|_| kind == OPEN).ok_or(Failure::Protocol)?;
        if open.asn != self.router.asn.get() {
            let _ = writer.write_all(&frame(NOTIFICATION, &BAD_PEER_AS)).await;
            return Err(Failure::OtherAs(open.asn));
        }
        writer.write_all(&frame(KEEPALIVE, &[])).await?;
        match (receive(reader, OPEN_TIMEOUT).await?.0, open.hold_time.min(HOLD_TIME)) {
            (KEEPALIVE, 0) => Ok(Duration::from_secs(u32::MAX.into())),
            (KEEPALIVE, seconds) => Ok(Duration::from_secs(seconds.into())),
            _ => Err(Failure::Protocol),
        }
    }
}

async fn receive(reader: &mut ReadHalf<'_>, within: Duration) -> Result<(u8, Vec<u8>), Failure> {
    let read = async {
        let mut header = [0; HEADER_SIZE];
        reader.read_exact(&mut header).await?;
        let (kind, size) = message::read_header(header).ok_or(Failure::Protocol)?;
        let mut body = vec![0; size];
        reader.read_exact(&mut body).await?;
        match kind {
            NOTIFICATION if body.starts_with(&BAD_PEER_AS) => Err(Failure::OwnAs),
            NOTIFICATION => Err(Failure::Notified(body.into_iter().take(2).collect())),
            _ => Ok((kind, body)),
        }
    };
    timeout(within, read).await.unwrap_or(Err(Failure::Silent))
}

/// Linux's `struct tcp_md5sig` for an IPv4 peer.
#[repr(C)]
struct Signature {
    peer: libc::sockaddr_in,
    /// The rest of a `sockaddr_storage`, flags and prefix length.
    unused: [u8; 114],
    key_length: u16,
    interface: i32,
    key: [u8; MAX_PASSWORD],
}

/// Has the kernel sign and check every segment (RFC 2385).
fn sign(socket: &TcpSocket, router: SocketAddrV4, password_file: &Path) -> Result<(), String> {
    let text = textfile::read(password_file).map_err(|error| error.to_string())?;
    let (password, mut key) = (text.trim().as_bytes(), [0; MAX_PASSWORD]);
    if !(1..=MAX_PASSWORD).contains(&password.len()) {
        return Err(format!("a password has 1 to {MAX_PASSWORD} bytes"));
    }
    key[..password.len()].copy_from_slice(password);
    let peer = nix::sys::socket::SockaddrIn::from(router).into();
    let signature =
        Signature { peer, unused: [0; 114], key_length: password.len() as u16, interface: 0, key };
    let (value, size) = ((&raw const signature).cast(), size_of::<Signature>() as libc::socklen_t);
    // SAFETY: the kernel reads `size` bytes of `signature`, which outlives the call.
    let set = unsafe {
        libc::setsockopt(socket.as_raw_fd(), libc::IPPROTO_TCP, libc::TCP_MD5SIG, value, size)
    };
    Errno::result(set).map(drop).map_err(|errno| format!("the kernel refuses TCP-MD5: {errno}"))
}
