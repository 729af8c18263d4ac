//! Watch fan-out benchmark: one writer, and many watchers that all receive every put.

use std::cell::{Cell, RefCell};
use std::collections::HashMap;
use std::rc::Rc;
use std::time::Instant;

use anyhow::{bail, ensure};
use bytes::Bytes;
use prost::Message;
use store_proto::etcdserverpb as pb;

use super::recorder::Recorder;
use super::workloads::{PUT, value};
use crate::wire::{Connection, Endpoint, Fields, Frame, Http2, Value};

const WATCH: &str = "/etcdserverpb.Watch/Watch";
const PREFIX: &str = "/bench/watch/";
/// Number of bytes read from a stream after which its flow-control window is replenished.
const REPLENISH: u32 = 4 << 20;

/// Parameters of the fan-out benchmark.
#[derive(Clone, Copy, Debug)]
pub struct FanOut {
    pub connections: usize,
    pub streams: usize,
    pub watchers_per_stream: usize,
    /// Maximum number of puts that not all watchers have received yet.
    pub in_flight: usize,
    pub puts: u64,
}

impl FanOut {
    pub fn watchers(&self) -> usize {
        self.connections * self.streams * self.watchers_per_stream
    }
}

/// State shared by the writer and the watchers.
struct Shared {
    recorder: Rc<Recorder>,
    ready: Cell<usize>,
    /// Send time of each put, and the number of watchers that have not received it.
    sent: RefCell<Vec<(Instant, usize)>>,
    /// Number of puts that all watchers have received.
    delivered: Cell<u64>,
    /// Wakes the writer when a put has been delivered or a watch was created.
    notify: tokio::sync::Notify,
    /// Tells the watchers that no more puts follow.
    over: tokio::sync::Notify,
}

impl Shared {
    /// Records that a watcher received put `number`.
    fn event(&self, number: usize, now: Instant) -> anyhow::Result<()> {
        let mut sent = self.sent.borrow_mut();
        let Some((began, missing)) = sent.get_mut(number) else { bail!("an event without a put") };
        self.recorder.done(*began, now);
        ensure!(*missing > 0, "an event was delivered twice");
        *missing -= 1;
        if *missing == 0 {
            self.delivered.set(self.delivered.get() + 1);
            self.notify.notify_one();
        }
        Ok(())
    }
}

/// Buffer for the incomplete messages of a stream.
#[derive(Default)]
struct Stream {
    pending: Vec<u8>,
    read: u32,
}

/// Watches until all puts have been delivered.
async fn watch(endpoint: Endpoint, fan: FanOut, shared: Rc<Shared>) -> anyhow::Result<()> {
    let mut connection = Connection::open(&endpoint).await?;
    // The server's SETTINGS frame comes first.
    let mut settled = false;
    while !settled {
        connection
            .poll(|frame, _| {
                settled |= frame == Frame::Window;
                Ok(())
            })
            .await?;
    }
    let create = pb::WatchCreateRequest {
        key: PREFIX.into(),
        range_end: "/bench/watch0".into(),
        ..Default::default()
    };
    let union = pb::watch_request::RequestUnion::CreateRequest(create);
    let create = pb::WatchRequest { request_union: Some(union) }.encode_to_vec();
    let mut streams = HashMap::new();
    for _ in 0..fan.streams {
        let id = connection.http.open(WATCH);
        for _ in 0..fan.watchers_per_stream {
            ensure!(connection.http.send(id, &create), "the server's window is too small");
        }
        streams.insert(id, Stream::default());
    }
    while !shared.recorder.finished() {
        let mut now = None;
        let poll = connection.poll(|frame, http| {
            let now = *now.get_or_insert_with(Instant::now);
            match frame {
                Frame::Data { stream, bytes, end } => {
                    ensure!(!end, "the server ended a watch");
                    let Some(state) = streams.get_mut(&stream) else { return Ok(()) };
                    state.take(stream, bytes, http, |message| on_frame(message, &shared, now))
                }
                Frame::Head { end: true, .. } => bail!("the server ended a watch"),
                Frame::Reset { code, .. } => bail!("the server reset a watch ({code})"),
                _ => Ok(()),
            }
        });
        tokio::select! {
            outcome = poll => outcome?,
            () = shared.over.notified() => {}
        }
    }
    Ok(())
}

impl Stream {
    /// Passes on each complete message.
    fn take(
        &mut self,
        id: u32,
        mut bytes: &[u8],
        http: &mut Http2,
        mut on_frame: impl FnMut(&[u8]) -> anyhow::Result<()>,
    ) -> anyhow::Result<()> {
        self.read += bytes.len() as u32;
        if self.read >= REPLENISH {
            http.replenish(id, std::mem::take(&mut self.read));
        }
        let whole = |bytes: &[u8]| {
            let prefix = bytes.get(1..5)?;
            let length = u32::from_be_bytes(prefix.try_into().expect("four bytes")) as usize;
            (bytes.len() >= 5 + length).then_some(5 + length)
        };
        if !self.pending.is_empty() {
            self.pending.extend_from_slice(bytes);
            let mut at = 0;
            while let Some(length) = whole(&self.pending[at..]) {
                on_frame(&self.pending[at + 5..at + length])?;
                at += length;
            }
            self.pending.drain(..at);
            return Ok(());
        }
        while let Some(length) = whole(bytes) {
            on_frame(&bytes[5..length])?;
            bytes = &bytes[length..];
        }
        self.pending.extend_from_slice(bytes);
        Ok(())
    }
}

/// Counts the events of a watch response. A put's number is at the start of its value.
fn on_frame(message: &[u8], shared: &Shared, now: Instant) -> anyhow::Result<()> {
    for (field, content) in Fields(message) {
        match (field, content) {
            (3, Value::Number(1)) => {
                shared.ready.set(shared.ready.get() + 1);
                shared.notify.notify_one();
            }
            (4, Value::Number(1)) => bail!("the server cancelled a watch"),
            (11, Value::Bytes(event)) => {
                let kv = Fields(event).get(2).bytes();
                let Some(number) = Fields(kv).get(5).bytes().first_chunk::<8>() else {
                    bail!("an event without its put's value")
                };
                shared.event(u64::from_be_bytes(*number) as usize, now)?;
            }
            _ => {}
        }
    }
    Ok(())
}

/// Sends puts while fewer than the maximum are undelivered.
async fn write(endpoint: Endpoint, fan: FanOut, shared: Rc<Shared>) -> anyhow::Result<()> {
    let mut connection = Connection::open(&endpoint).await?;
    while shared.ready.get() < fan.watchers() {
        shared.notify.notified().await;
    }
    let filler = value(248);
    let mut sent: u64 = 0;
    while shared.delivered.get() < fan.puts {
        while sent < fan.puts && sent < shared.delivered.get() + fan.in_flight as u64 {
            let key = Bytes::from(format!("{PREFIX}{:04}", sent % 1000));
            let value = [&sent.to_be_bytes()[..], &filler].concat().into();
            let put = pb::PutRequest { key, value, ..Default::default() }.encode_to_vec();
            shared.sent.borrow_mut().push((Instant::now(), fan.watchers()));
            connection.http.call(PUT, &put);
            sent += 1;
        }
        let poll = connection.poll(|frame, _| match frame {
            Frame::Reset { code, .. } => bail!("the server reset a put ({code})"),
            _ => Ok(()),
        });
        tokio::select! {
            outcome = poll => outcome?,
            () = shared.notify.notified() => {}
        }
    }
    shared.over.notify_waiters();
    Ok(())
}

pub async fn run(
    endpoints: &[Endpoint],
    fan: FanOut,
    recorder: Rc<Recorder>,
) -> anyhow::Result<()> {
    let shared = Rc::new(Shared {
        recorder,
        ready: Cell::new(0),
        sent: RefCell::new(Vec::with_capacity(fan.puts as usize)),
        delivered: Cell::new(0),
        notify: tokio::sync::Notify::new(),
        over: tokio::sync::Notify::new(),
    });
    let watchers = (0..fan.connections).map(|number| {
        let endpoint = endpoints[number % endpoints.len()].clone();
        watch(endpoint, fan, shared.clone())
    });
    let writer = write(endpoints[0].clone(), fan, shared.clone());
    tokio::try_join!(super::all(watchers.collect()), writer)?;
    Ok(())
}
