//! Ports and other numbers of this host that no two tests may use at once.
//!
//! A port that the kernel has chosen and that is closed again may go to any other socket before the program under test
//! binds it. These ports lie below the range from which the kernel chooses, and an abstract socket reserves each until
//! the test's process ends.

use std::net::{Ipv4Addr, TcpListener};
use std::ops::Range;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};

/// Above the ports of Kubernetes' programs, and below node ports and the kernel's range.
const PORTS: Range<u16> = 20_000..30_000;

/// A number of `range` that no running test has reserved under the name `kind`.
pub fn reserve(kind: &str, range: Range<u16>) -> u16 {
    // Processes start at different numbers, so that one is not used again as soon as it is free.
    let offset = std::process::id() as usize * 16 % range.len();
    let mut numbers = range.clone().skip(offset).chain(range.take(offset));
    let is_free = |number: &u16| {
        let name = SocketAddr::from_abstract_name(format!("coracle-test/{kind}/{number}"));
        name.and_then(|name| UnixDatagram::bind_addr(&name)).map(std::mem::forget).is_ok()
    };
    numbers.find(is_free).unwrap_or_else(|| panic!("every {kind} is reserved"))
}

/// A port on which nothing listens, and which stays free for this test.
pub fn free_port() -> u16 {
    // Ends, because each round uses up a number.
    loop {
        let port = reserve("port", PORTS);
        if TcpListener::bind((Ipv4Addr::UNSPECIFIED, port)).is_ok() {
            return port;
        }
    }
}

pub fn free_ports<const N: usize>() -> [u16; N] {
    std::array::from_fn(|_| free_port())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_number_is_given_out_once() {
        let kind = format!("number-{}", std::process::id());
        let mut numbers = [(); 3].map(|()| reserve(&kind, 5..8));
        numbers.sort_unstable();
        assert_eq!(numbers, [5, 6, 7]);
    }
}
