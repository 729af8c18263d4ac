//! DNS over TCP.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::listeners::Current;
use crate::plugin::Transport;
use crate::wire::stream;

/// Further connections wait in the backlog.
const MAX_CONNECTIONS: usize = 512;
/// Time for a client to send its next query, or to take a response.
const IDLE_TIMEOUT: Duration = Duration::from_secs(10);
/// Pause after a failed accept, as when the process is out of file descriptors.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

pub async fn serve(listener: TcpListener, current: Current) {
    let mut connections = JoinSet::new();
    loop {
        tokio::select! {
            Some(_) = connections.join_next() => {}
            accepted = listener.accept(), if connections.len() < MAX_CONNECTIONS => match accepted {
                Ok((stream, client)) => drop(connections.spawn(converse(stream, client, current.clone()))),
                Err(error) => {
                    tracing::debug!(%error, "cannot accept a DNS connection");
                    tokio::time::sleep(ACCEPT_PAUSE).await;
                }
            },
        }
    }
}

async fn converse(mut stream: TcpStream, client: SocketAddr, current: Current) -> io::Result<()> {
    stream.set_nodelay(true)?;
    loop {
        let request = timeout(IDLE_TIMEOUT, stream::read(&mut stream)).await??;
        let Some(router) = current.router() else { return Ok(()) };
        let Some(response) = router.respond(request, client, Transport::Tcp).await else {
            return Ok(());
        };
        timeout(IDLE_TIMEOUT, stream::write(&mut stream, &response)).await??;
    }
}
