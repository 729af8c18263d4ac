//! Sockets that are bound to another host's address, in the calling thread's network namespace.

use std::io;
use std::net::{Ipv4Addr, SocketAddrV4, UdpSocket};
use std::os::fd::{AsRawFd, OwnedFd};
use std::sync::LazyLock;

use http_server::LogLimit;
use nix::errno::Errno;
use nix::libc;
use nix::sys::socket::{self, AddressFamily, SockFlag, SockType, SockaddrIn, setsockopt, sockopt};
use tokio::net::TcpSocket;

use super::return_path::{self, RELAYED};

static LOG_LIMIT: LazyLock<LogLimit> = LazyLock::new(LogLimit::default);

/// A failure is logged. The caller has to refuse its client then, which would otherwise pass for the node.
pub fn tcp_socket(source: Ipv4Addr) -> io::Result<TcpSocket> {
    let socket = open(SockType::Stream, source).inspect_err(log_refusal)?;
    Ok(TcpSocket::from_std_stream(socket.into()))
}

/// As [`tcp_socket`].
pub fn udp_socket(source: Ipv4Addr) -> io::Result<UdpSocket> {
    Ok(open(SockType::Datagram, source).inspect_err(log_refusal)?.into())
}

fn open(kind: SockType, source: Ipv4Addr) -> io::Result<OwnedFd> {
    return_path::ensure().map_err(io::Error::other)?;
    let flags = SockFlag::SOCK_CLOEXEC | SockFlag::SOCK_NONBLOCK;
    let socket = socket::socket(AddressFamily::Inet, kind, flags, None)?;
    setsockopt(&socket, sockopt::IpTransparent, &true)?;
    setsockopt(&socket, sockopt::Mark, &RELAYED)?;
    // `connect` chooses the port, which then has to be free only for that destination.
    setsockopt(&socket, sockopt::IpBindAddressNoPort, &true)?;
    socket::bind(socket.as_raw_fd(), &SockaddrIn::from(SocketAddrV4::new(source, 0)))?;
    Ok(socket)
}

fn log_refusal(error: &io::Error) {
    if let Some(suppressed) = LOG_LIMIT.allows(&error.to_string()) {
        tracing::warn!(
            %error,
            suppressed,
            "a client is refused because its address cannot be passed on, which needs a kernel with \
             policy routing, nf_tables and conntrack marks (try `modprobe -a nf_tables nft_ct`)"
        );
    }
}

/// Makes a listening socket drop what the sockets above send in its own namespace. A relay whose target turns
/// out to be its own port would otherwise call itself without end.
pub fn ignore_relays(listener: &OwnedFd) -> io::Result<()> {
    const LOAD_WORD: u16 = 0x20;
    const JUMP_IF_EQUAL: u16 = 0x15;
    const RETURN: u16 = 0x06;
    /// `SKF_AD_OFF + SKF_AD_MARK`
    const PACKET_MARK: u32 = 0xffff_f014;
    let mut instructions = [
        libc::sock_filter { code: LOAD_WORD, jt: 0, jf: 0, k: PACKET_MARK },
        libc::sock_filter { code: JUMP_IF_EQUAL, jt: 0, jf: 1, k: RELAYED },
        libc::sock_filter { code: RETURN, jt: 0, jf: 0, k: 0 },
        libc::sock_filter { code: RETURN, jt: 0, jf: 0, k: u32::MAX },
    ];
    let program =
        libc::sock_fprog { len: instructions.len() as u16, filter: instructions.as_mut_ptr() };
    let size = size_of_val(&program) as libc::socklen_t;
    // SAFETY: the kernel reads `size` bytes of `program` and the instructions that it points to.
    let result = unsafe {
        let value = (&raw const program).cast();
        libc::setsockopt(
            listener.as_raw_fd(),
            libc::SOL_SOCKET,
            libc::SO_ATTACH_FILTER,
            value,
            size,
        )
    };
    Ok(Errno::result(result).map(drop)?)
}
