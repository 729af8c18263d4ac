//! The copying between two TCP connections, for a relay that knows no HTTP.

use std::io;

use http_server::Account;
use http_server::budget::Slot;
use tokio::net::TcpStream;

use super::holder::Holder;
use super::socket::{GaugedSocket, Side};

/// As [`Slot::relay`]. In a task that an [`Account`] runs, both sockets count for it.
pub async fn relay(slot: &Slot, mut client: TcpStream, mut server: TcpStream) -> io::Result<()> {
    let Some(holder) = Holder::current() else { return slot.relay(&mut client, &mut server).await };
    if slot.while_silent(relay::first_byte(&client, &server)).await.transpose()?.is_none() {
        return Ok(());
    }
    holder.begin_tunnel();
    let mut server = GaugedSocket::new(server, Side::Endpoint, &holder.ledger);
    server.gauge().set_owner(Some(holder.clone()));
    let mut client = holder.wrap(client);
    relay::relay(&mut *client, &mut server).await
}
