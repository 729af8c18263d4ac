//! The ports of a standby Ingress on the machine's loopback.
//!
//! Both have the same distance from 80 and 443. The proxy thus knows a visitor's port for HTTPS from the one for HTTP,
//! although pods and the machine use different ones.

use std::io;
use std::net::{IpAddr, SocketAddr};

use network::{Protocol, isolation};

use super::loopback::{SUBSTITUTE_OFFSETS, remark};
use crate::edge::{HTTP, HTTPS};
use crate::userspace::{OpenPort, Published};

const PORTS: [u16; 2] = [HTTP, HTTPS];

/// The port for HTTPS of a visitor whose URL has `port`.
pub fn https_port_beside(port: u16) -> u16 {
    let is_used = |offset: &u16| PORTS.iter().any(|usual| usual + offset == port);
    HTTPS + SUBSTITUTE_OFFSETS.into_iter().find(is_used).unwrap_or(0)
}

#[derive(Default)]
pub struct Ports {
    relays: Vec<OpenPort>,
    /// Tell why the ports do not have their own numbers.
    pub remarks: Vec<String>,
}

impl Ports {
    /// Relays from `address` to the nodes' gateway. Idempotent, and false if no pair of ports is free.
    pub fn open(&mut self, address: IpAddr) -> bool {
        if !self.relays.is_empty() {
            return true;
        }
        self.remarks.clear();
        let sockets = bind(address, 0).unwrap_or_else(|error| {
            let free = |offset: u16| Some((offset, bind(address, offset).ok()?));
            let (offset, sockets) = SUBSTITUTE_OFFSETS.into_iter().find_map(free).unzip();
            self.remarks.extend(PORTS.map(|port| {
                remark(port, offset.map(|offset| SocketAddr::new(address, port + offset)), &error)
            }));
            sockets.unwrap_or_default()
        });
        for (socket, port) in sockets.into_iter().zip(PORTS) {
            self.relays.push(OpenPort::start(socket, (isolation::address(0), port).into()));
        }
        !self.relays.is_empty()
    }

    pub async fn close(&mut self) {
        for relay in std::mem::take(self).relays {
            relay.close().await;
        }
    }
}

fn bind(address: IpAddr, offset: u16) -> io::Result<Vec<Published>> {
    let bind = |port: u16| Published::bind(SocketAddr::new(address, port + offset), Protocol::Tcp);
    PORTS.into_iter().map(bind).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn https_is_as_far_from_its_usual_port_as_http() {
        for (port, expected) in [(80, 443), (8080, 8443), (18080, 18443), (8443, 8443), (1, 443)] {
            assert_eq!(https_port_beside(port), expected, "{port}");
        }
    }
}
