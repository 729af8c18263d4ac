//! Classic BPF programs with which a socket drops packets. They need no privilege and no module.

use std::io;
use std::os::fd::{AsRawFd, OwnedFd};

use nix::errno::Errno;
use nix::libc::{self, sock_filter};

/// `SKF_AD_OFF + SKF_AD_MARK`
const PACKET_MARK: u32 = 0xffff_f014;

pub const LOAD_MARK: sock_filter =
    statement(libc::BPF_LD | libc::BPF_W | libc::BPF_ABS, PACKET_MARK);
pub const PASS: sock_filter = statement(libc::BPF_RET, u32::MAX);
pub const DROP: sock_filter = statement(libc::BPF_RET, 0);

const fn statement(code: u32, k: u32) -> sock_filter {
    sock_filter { code: code as u16, jt: 0, jf: 0, k }
}

/// Offsets count from the link's header for a packet socket, and from TCP's for a TCP socket.
pub const fn load_byte(offset: u32) -> sock_filter {
    statement(libc::BPF_LD | libc::BPF_B | libc::BPF_ABS, offset)
}

/// Loads a byte of the link's header, for any socket.
pub const fn load_link_byte(offset: u32) -> sock_filter {
    load_byte(libc::SKF_LL_OFF.cast_unsigned() + offset)
}

/// Loads a byte of what follows the IPv4 header at `ip`.
pub const fn load_transport_byte(ip: u32, offset: u32) -> [sock_filter; 2] {
    [
        statement(libc::BPF_LDX | libc::BPF_B | libc::BPF_MSH, ip),
        statement(libc::BPF_LD | libc::BPF_B | libc::BPF_IND, ip + offset),
    ]
}

pub const fn and(mask: u32) -> sock_filter {
    statement(libc::BPF_ALU | libc::BPF_AND, mask)
}

/// Skips `count` instructions if the loaded value is another.
pub const fn skip_unless(value: u32, count: u8) -> sock_filter {
    sock_filter { jf: count, ..statement(libc::BPF_JMP | libc::BPF_JEQ, value) }
}

pub fn attach(socket: &OwnedFd, instructions: &[sock_filter]) -> io::Result<()> {
    let filter = instructions.as_ptr().cast_mut();
    let program = libc::sock_fprog { len: instructions.len() as u16, filter };
    let (socket, size) = (socket.as_raw_fd(), size_of_val(&program) as libc::socklen_t);
    // SAFETY: the kernel only reads `size` bytes of `program` and the instructions that it points to.
    let result = unsafe {
        let value = (&raw const program).cast();
        libc::setsockopt(socket, libc::SOL_SOCKET, libc::SO_ATTACH_FILTER, value, size)
    };
    Ok(Errno::result(result).map(drop)?)
}
