//! The table of pods' TCP connections. Each has an alias: the address from which it reaches the listener.

use std::collections::HashMap;
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4};
use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::net::TcpStream;
use tokio::sync::{Semaphore, oneshot};
use tokio::task::JoinHandle;

use super::link::{Link, RANGE};
use super::packet::{Flow, Packet};
use super::relay::{self, Request};
use super::target::Target;

/// Entries, with those of connections that are closing.
const MAX_ENTRIES: usize = 1 << 17;
/// Silence after which an ended connection is forgotten: once all was sent to the pod, and before that. The
/// kernel probes a pod that does not read every two minutes.
const CLOSED_TIMEOUT: Duration = Duration::from_secs(5);
const CLOSING_TIMEOUT: Duration = Duration::from_secs(150);

const FIRST_PORT: u32 = 1024;
const PORTS: u32 = 64_000;
const FIRST_HOST: u32 = 2;
const HOSTS: u32 = 250;

struct Entry {
    flow: Flow,
    /// Tells a repeated SYN from a new connection between the same ports.
    sequence: u32,
    /// Until the listener has accepted the connection.
    accepted: Option<oneshot::Sender<TcpStream>>,
    task: JoinHandle<()>,
    used: Instant,
    /// The listener's end has sent its last segment.
    is_closed: bool,
}

pub(super) struct Connections {
    link: Arc<Link>,
    listener: SocketAddrV4,
    aliases: HashMap<Flow, SocketAddrV4>,
    entries: HashMap<SocketAddrV4, Entry>,
    /// Counts through all aliases, so that none comes back while the kernel remembers it.
    next_alias: u32,
    room: Arc<Semaphore>,
    /// Connections that found no room since the last sweep.
    refused: usize,
}

impl Connections {
    pub fn new(link: Arc<Link>, listener: SocketAddrV4, limit: usize) -> Self {
        let (aliases, entries) = (HashMap::new(), HashMap::new());
        let room = Arc::new(Semaphore::new(limit));
        Self { link, listener, aliases, entries, next_alias: 0, room, refused: 0 }
    }

    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// True for a segment that the listener's end of a connection has sent.
    pub fn is_inner(&self, packet: &Packet<'_>) -> bool {
        packet.flow.source == self.listener
    }

    pub fn pass_to_pod(&mut self, mut packet: Packet<'_>, now: Instant) {
        let Some(entry) = self.entries.get_mut(&packet.flow.destination) else {
            return self.reset(&packet);
        };
        entry.used = now;
        entry.is_closed |= packet.is_last();
        packet.readdress(entry.flow.reversed());
        self.link.send(packet.frame());
    }

    pub fn take_from_pod(&mut self, mut packet: Packet<'_>, target: Target, now: Instant) {
        let alias = self.aliases.get(&packet.flow).copied();
        let known = alias.and_then(|alias| Some((alias, self.entries.get_mut(&alias)?)));
        match (packet.opening(), known) {
            (Some(sequence), Some((_, entry)))
                if sequence == entry.sequence && !entry.task.is_finished() => {}
            (Some(sequence), _) => self.open(packet, target, sequence, now),
            (None, Some((alias, entry))) => {
                entry.used = now;
                packet.readdress(Flow { source: alias, destination: self.listener });
                self.link.send(packet.frame());
            }
            // As after a restart of this process.
            (None, None) => self.reset(&packet),
        }
    }

    fn open(&mut self, mut packet: Packet<'_>, target: Target, sequence: u32, now: Instant) {
        let flow = packet.flow;
        if let Some(former) =
            self.aliases.remove(&flow).and_then(|alias| self.entries.remove(&alias))
            && !former.is_closed
        {
            former.task.abort();
        }
        let permit = self.room.clone().try_acquire_owned().ok();
        let Some(permit) = permit.filter(|_| self.entries.len() < MAX_ENTRIES) else {
            self.refused += 1;
            return self.reset(&packet);
        };
        let alias = self.free_alias();
        let (reset, quote) = (packet.reset().expect("a SYN has an answer"), packet.quote());
        packet.readdress(Flow { source: alias, destination: self.listener });
        let request = Request { flow, target, syn: packet.frame().to_vec(), reset, quote };
        let (accepted, receiver) = oneshot::channel();
        let served = relay::serve(self.link.clone(), request, receiver);
        let task = tokio::spawn(async move {
            served.await;
            drop(permit);
        });
        let accepted = Some(accepted);
        self.aliases.insert(flow, alias);
        self.entries
            .insert(alias, Entry { flow, sequence, accepted, task, used: now, is_closed: false });
    }

    fn free_alias(&mut self) -> SocketAddrV4 {
        // Ends, because there are more aliases than entries.
        loop {
            let number = self.next_alias;
            self.next_alias = (number + 1) % (PORTS * HOSTS);
            let host = Ipv4Addr::from(u32::from(RANGE.network()) + FIRST_HOST + number / PORTS);
            let alias = SocketAddrV4::new(host, (FIRST_PORT + number % PORTS) as u16);
            if !self.entries.contains_key(&alias) {
                return alias;
            }
        }
    }

    fn reset(&self, packet: &Packet<'_>) {
        if let Some(reset) = packet.reset() {
            self.link.send(&reset);
        }
    }

    /// Hands a connection of the listener to its task. One that nobody waits for is closed.
    pub fn accept(&mut self, stream: TcpStream, alias: SocketAddr) {
        let SocketAddr::V4(alias) = alias else { return };
        if let Some(waiting) = self.entries.get_mut(&alias).and_then(|entry| entry.accepted.take())
        {
            let _ = waiting.send(stream);
        }
    }

    /// Forgets connections that have ended. Returns the number of those that were refused since the last call.
    pub fn sweep(&mut self, now: Instant) -> usize {
        self.entries.retain(|_, entry| {
            let is_over = entry.is_closed || entry.accepted.is_some();
            let timeout = if is_over { CLOSED_TIMEOUT } else { CLOSING_TIMEOUT };
            let stays = !entry.task.is_finished() || now.duration_since(entry.used) < timeout;
            if !stays {
                self.aliases.remove(&entry.flow);
            }
            stays
        });
        std::mem::take(&mut self.refused)
    }
}
