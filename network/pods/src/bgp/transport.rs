//! TCP connections of sessions, signed if there is a password (RFC 2385).

use std::io;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::os::fd::AsRawFd;
use std::path::Path;
use std::time::Duration;

use nix::errno::Errno;
use nix::libc;
use tokio::net::{TcpListener, TcpSocket, TcpStream};

use super::failure::Failure;

pub const PORT: u16 = 179;
pub const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
const BACKLOG: u32 = 1024;
const MAX_PASSWORD: usize = 80;

/// This node's end of all sessions.
#[derive(Clone, PartialEq)]
pub struct Local {
    pub asn: u32,
    /// Also its router id, and its cluster id as a reflector.
    pub address: Ipv4Addr,
    password: Option<Vec<u8>>,
}

impl Local {
    pub fn new(asn: u32, address: Ipv4Addr, password_file: Option<&Path>) -> Result<Self, String> {
        let text = password_file
            .map(base::textfile::read)
            .transpose()
            .map_err(|error| error.to_string())?;
        let password = text.map(|text| text.trim().as_bytes().to_vec());
        if password.as_ref().is_some_and(|password| !(1..=MAX_PASSWORD).contains(&password.len())) {
            return Err(format!("a password has 1 to {MAX_PASSWORD} bytes"));
        }
        Ok(Self { asn, address, password })
    }

    pub async fn connect(&self, neighbour: Ipv4Addr) -> Result<TcpStream, Failure> {
        let connection = self.socket(0)?.connect((neighbour, PORT).into());
        Ok(tokio::time::timeout(CONNECT_TIMEOUT, connection)
            .await
            .map_err(|_| Failure::NoAnswer)??)
    }

    pub fn listen(&self) -> io::Result<TcpListener> {
        self.socket(PORT)?.listen(BACKLOG)
    }

    fn socket(&self, port: u16) -> io::Result<TcpSocket> {
        let socket = TcpSocket::new_v4()?;
        socket.set_reuseaddr(true)?;
        socket.set_nodelay(true)?;
        socket.bind((self.address, port).into())?;
        if let Some(password) = &self.password {
            sign(&socket, password).map_err(|errno| {
                io::Error::other(format!("the kernel refuses TCP-MD5: {errno}"))
            })?;
        }
        Ok(socket)
    }
}

/// Linux's `struct tcp_md5sig` for IPv4.
#[repr(C)]
struct Signature {
    peer: libc::sockaddr_in,
    /// The rest of a `sockaddr_storage`.
    unused: [u8; 112],
    has_prefix: u8,
    prefix_len: u8,
    key_length: u16,
    interface: i32,
    key: [u8; MAX_PASSWORD],
}

/// Has the kernel sign and check every segment, whatever the peer's address.
fn sign(socket: &TcpSocket, password: &[u8]) -> nix::Result<()> {
    let mut signature = Signature {
        peer: nix::sys::socket::SockaddrIn::from(SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, 0))
            .into(),
        unused: [0; 112],
        has_prefix: 1,
        prefix_len: 0,
        key_length: password.len() as u16,
        interface: 0,
        key: [0; MAX_PASSWORD],
    };
    signature.key[..password.len()].copy_from_slice(password);
    let (value, size) = ((&raw const signature).cast(), size_of::<Signature>() as libc::socklen_t);
    // SAFETY: the kernel reads `size` bytes of `signature`, which outlives the call.
    let set = unsafe {
        libc::setsockopt(socket.as_raw_fd(), libc::IPPROTO_TCP, libc::TCP_MD5SIG_EXT, value, size)
    };
    Errno::result(set).map(drop)
}
