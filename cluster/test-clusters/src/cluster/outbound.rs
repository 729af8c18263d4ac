//! The API server's connections in a cluster from a backup, whose objects name real servers.
//!
//! Loopback is not safe either: the real cluster may run on this host. So only the listeners of the test are allowed.

use std::collections::BTreeSet;
use std::io;
use std::net::SocketAddr;
use std::sync::{Mutex, MutexGuard, PoisonError};

use tokio::net::TcpStream;

/// Static, because the API server has one dialer in a process.
static ALLOWED: Mutex<BTreeSet<SocketAddr>> = Mutex::new(BTreeSet::new());

fn allowed() -> MutexGuard<'static, BTreeSet<SocketAddr>> {
    ALLOWED.lock().unwrap_or_else(PoisonError::into_inner)
}

pub fn allow(listener: SocketAddr) {
    allowed().insert(listener);
}

/// From now on, all other connections fail, and no name is looked up.
pub fn restrict() {
    apiserver::set_dialer(|host, port| Box::pin(dial(host, port)));
}

async fn dial(host: &str, port: u16) -> io::Result<TcpStream> {
    let address = host.parse().ok().map(|ip| SocketAddr::new(ip, port));
    match address.filter(|address| allowed().contains(address)) {
        Some(address) => TcpStream::connect(address).await,
        None => Err(io::Error::other("a cluster from a backup connects to no other server")),
    }
}
