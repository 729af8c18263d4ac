//! The sockets of a closed cluster, which listen on loopback and which its pods find at the host's addresses.

use std::net::SocketAddr;
use std::sync::{Mutex, MutexGuard, PoisonError};

use crate::Protocol;

static OPEN: Mutex<Vec<(Protocol, SocketAddr)>> = Mutex::new(Vec::new());

/// Leads the pods' flows to one socket of this cluster, until it is dropped. The rest of loopback stays out of reach.
#[derive(Debug)]
pub struct OwnPort {
    protocol: Protocol,
    socket: SocketAddr,
}

impl OwnPort {
    /// `None` unless the pods need it for this socket.
    pub fn open(protocol: Protocol, socket: SocketAddr) -> Option<Self> {
        let is_hidden = crate::reach::is_closed() && socket.is_ipv4() && socket.ip().is_loopback();
        (is_hidden && crate::node_netns::is_separate()).then(|| {
            all().push((protocol, socket));
            Self { protocol, socket }
        })
    }

    pub(crate) fn find(protocol: Protocol, port: u16) -> Option<SocketAddr> {
        let all = all();
        let found = all.iter().find(|(own, socket)| *own == protocol && socket.port() == port);
        found.map(|(_, socket)| *socket)
    }
}

impl Drop for OwnPort {
    fn drop(&mut self) {
        let mut all = all();
        if let Some(index) = all.iter().position(|own| *own == (self.protocol, self.socket)) {
            all.swap_remove(index);
        }
    }
}

fn all() -> MutexGuard<'static, Vec<(Protocol, SocketAddr)>> {
    OPEN.lock().unwrap_or_else(PoisonError::into_inner)
}
