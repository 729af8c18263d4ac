//! The sessions with one neighbour, one after another.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use client::backoff::{Backoff, Bounds};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::net::tcp::{ReadHalf, WriteHalf};
use tokio::sync::{Notify, mpsc, watch};
use tokio::time::{Instant, timeout, timeout_at};

use super::failure::{BAD_PEER_AS, Failure};
use super::learned::Learned;
use super::message::{
    self, HEADER_SIZE, KEEPALIVE, NOTIFICATION, OPEN, Open, RESTART_TIME, UPDATE, frame,
};
use super::rib::Rib;
use super::topology::Neighbour;
use super::transport::{CONNECT_TIMEOUT, Local};
use super::update::{self, Family};

const RETRY: Bounds = Bounds { base: Duration::from_millis(100), max: Duration::from_secs(5) };
/// Seconds, as RFC 4271 suggests.
const ROUTER_HOLD_TIME: u16 = 90;
/// Shorter, because a host that has rebooted is noticed only by a keepalive.
const NODE_HOLD_TIME: u16 = 30;
const OPEN_TIMEOUT: Duration = Duration::from_secs(30);

pub struct Session {
    pub local: Local,
    pub neighbour: Neighbour,
    pub rib: watch::Receiver<Rib>,
    pub learned: watch::Sender<Learned>,
    /// Notified when `learned` has changed.
    pub changed: Arc<Notify>,
}

impl Session {
    /// Connects, unless the neighbour's connections come in through `incoming`.
    pub async fn keep(self, incoming: Option<mpsc::Receiver<TcpStream>>) {
        let sessions = async {
            match incoming {
                Some(incoming) => self.accept(incoming).await,
                None => self.connect().await,
            }
        };
        tokio::join!(sessions, self.expire());
    }

    async fn connect(&self) {
        let mut backoff = Backoff::new(RETRY);
        loop {
            let started = Instant::now();
            self.failed(match self.local.connect(self.neighbour.address).await {
                Ok(stream) => self.run(stream).await,
                Err(failure) => failure,
            });
            if started.elapsed() > RETRY.max {
                backoff.reset();
            }
            tokio::time::sleep(backoff.next(rand::random())).await;
        }
    }

    /// A new connection replaces the one before, of which a neighbour that has rebooted knows nothing.
    async fn accept(&self, mut incoming: mpsc::Receiver<TcpStream>) {
        let mut next = timeout(CONNECT_TIMEOUT, incoming.recv()).await.ok().flatten();
        if next.is_none() {
            self.failed(Failure::NotConnected);
            next = incoming.recv().await;
        }
        while let Some(stream) = next {
            next = tokio::select! {
                failure = self.run(stream) => {
                    self.failed(failure);
                    incoming.recv().await
                }
                newer = incoming.recv() => {
                    self.failed(Failure::NotConnected);
                    newer
                }
            };
        }
    }

    async fn expire(&self) {
        let mut learned = self.learned.subscribe();
        loop {
            let expiry = learned.borrow_and_update().expiry;
            match expiry {
                None => _ = learned.changed().await,
                Some(at) if at <= Instant::now() => self.note(Learned::remove_stale),
                Some(at) => _ = timeout_at(at, learned.changed()).await,
            }
        }
    }

    fn failed(&self, failure: Failure) {
        self.note(|learned| learned.failed(&failure, Instant::now()));
    }

    fn note(&self, change: impl FnOnce(&mut Learned)) {
        self.learned.send_modify(change);
        self.changed.notify_one();
    }

    async fn run(&self, mut stream: TcpStream) -> Failure {
        let Err(failure) = self.talk(&mut stream).await;
        if let Some(code) = failure.notification() {
            let _ = stream.try_write(&frame(NOTIFICATION, &code));
        }
        failure
    }

    async fn talk(&self, stream: &mut TcpStream) -> Result<Infallible, Failure> {
        let (mut reader, mut writer) = stream.split();
        let agreed = self.open(&mut reader, &mut writer).await?;
        let families = if agreed.has_ipv6 { &[Family::V4, Family::V6][..] } else { &[Family::V4] };
        let hold = Duration::from_secs(match agreed.hold_time {
            0 => u32::MAX.into(),
            seconds => seconds.into(),
        });
        tracing::info!("pod network: the session with BGP peer {} is up", self.neighbour.address);
        self.note(|learned| learned.established(&agreed, families));
        tokio::select! {
            failed = self.learn(reader, hold) => failed,
            failed = self.announce(writer, hold, families) => failed,
        }
    }

    /// Returns the neighbour's OPEN, with the hold time and the families that both have agreed on.
    async fn open(
        &self,
        reader: &mut ReadHalf<'_>,
        writer: &mut WriteHalf<'_>,
    ) -> Result<Open, Failure> {
        let (Local { asn, address: id, .. }, has_ipv6) =
            (self.local.clone(), self.neighbour.has_ipv6);
        let hold_time =
            if self.neighbour.relation.is_node() { NODE_HOLD_TIME } else { ROUTER_HOLD_TIME };
        let own = Open { asn, id, hold_time, has_ipv6, restart_time: RESTART_TIME };
        writer.write_all(&message::open(&own)).await?;
        let (kind, body) = receive(reader, OPEN_TIMEOUT).await?;
        let open = message::read_open(&body).filter(|_| kind == OPEN).ok_or(Failure::Protocol)?;
        if open.asn != self.neighbour.asn {
            return Err(Failure::OtherAs(open.asn));
        }
        writer.write_all(&frame(KEEPALIVE, &[])).await?;
        if receive(reader, OPEN_TIMEOUT).await?.0 != KEEPALIVE {
            return Err(Failure::Protocol);
        }
        Ok(Open {
            hold_time: hold_time.min(open.hold_time),
            has_ipv6: has_ipv6 && open.has_ipv6,
            ..open
        })
    }

    async fn learn(&self, mut reader: ReadHalf<'_>, hold: Duration) -> Result<Infallible, Failure> {
        loop {
            let (kind, body) = receive(&mut reader, hold).await?;
            if kind == UPDATE && !self.neighbour.import.is_empty() {
                let (update, mut result) = (update::read(&body).ok_or(Failure::Malformed)?, Ok(()));
                self.note(|learned| result = learned.update(update, &self.local, &self.neighbour));
                result?;
            }
        }
    }

    async fn announce(
        &self,
        mut writer: WriteHalf<'_>,
        hold: Duration,
        families: &[Family],
    ) -> Result<Infallible, Failure> {
        let (mut rib, mut told, mut unfinished) =
            (self.rib.clone(), BTreeMap::new(), families.to_vec());
        let mut keepalive = Instant::now() + hold / 3;
        loop {
            let is_complete = rib.borrow_and_update().is_complete;
            let mut routes = rib.borrow().exports(&self.local, &self.neighbour);
            routes.retain(|range, _| range.addr().is_ipv4() || families.contains(&Family::V6));
            let new =
                routes.iter().filter(|(range, path)| told.remove(*range).as_ref() != Some(*path));
            let mut bytes: Vec<_> =
                new.flat_map(|(range, path)| update::announcement(*range, path)).collect();
            bytes.extend(
                std::mem::replace(&mut told, routes).into_keys().flat_map(update::withdrawal),
            );
            if is_complete {
                bytes.extend(unfinished.drain(..).flat_map(update::end));
            }
            writer.write_all(&bytes).await?;
            while timeout_at(keepalive, rib.changed()).await.is_err() {
                writer.write_all(&frame(KEEPALIVE, &[])).await?;
                keepalive = Instant::now() + hold / 3;
            }
        }
    }
}

async fn receive(reader: &mut ReadHalf<'_>, within: Duration) -> Result<(u8, Vec<u8>), Failure> {
    let read = async {
        let mut header = [0; HEADER_SIZE];
        reader.read_exact(&mut header).await?;
        let (kind, size) = message::read_header(header).ok_or(Failure::Protocol)?;
        let mut body = vec![0; size];
        reader.read_exact(&mut body).await?;
        match kind {
            NOTIFICATION if body.starts_with(&BAD_PEER_AS) => Err(Failure::OwnAs),
            NOTIFICATION => Err(Failure::Notified(body.into_iter().take(2).collect())),
            _ => Ok((kind, body)),
        }
    };
    timeout(within, read).await.unwrap_or(Err(Failure::Silent))
}
