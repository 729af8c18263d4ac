//! Clients that send requests but do not read the answers.

use std::io::Write;
use std::net::TcpStream;

use store::{KeyRange, Store, WatchRequest};

use super::raw;
use super::target::{MIB, Target, put};

const VALUE_BYTES: usize = 64 << 10;
/// A range over all of them is 8 MiB.
const VALUES: usize = 128;
const CONNECTIONS: usize = 8;
/// Requests per connection: 8 GiB of answers in total.
const REQUESTS: u32 = 128;
/// Memory bound per connection: one encoded answer, what the allocator keeps of the previous one, and
/// buffers.
const CONNECTION_BYTES: u64 = 24 << 20;

/// `Range` of everything.
const EVERYTHING: &[u8] = &[0x0a, 1, 0, 0x12, 1, 0];

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unread_answers_take_bounded_memory() {
    let target = Target::start();
    let store = target.connect().await;
    for number in 0..VALUES {
        put(&store, &format!("value/{number}"), &vec![1; VALUE_BYTES]).await;
    }
    let before = target.resident();
    let mut held = Vec::new();
    for _ in 0..CONNECTIONS {
        let mut socket = raw::connect(target.client);
        for number in 0..REQUESTS {
            let ask = raw::call(2 * number + 1, "/etcdserverpb.KV/Range", Some(EVERYTHING));
            socket.write_all(&ask).expect("it is taken");
        }
        held.push(socket);
        target.serves().await;
    }
    target.assert_grown_less(before, CONNECTIONS as u64 * CONNECTION_BYTES);
    drop(held);
    target.serves().await;
}

const WATCH_CONNECTIONS: usize = 4;
const WATCHERS: u32 = 1000;
const WRITES: usize = 2000;
/// Memory bound per watcher alone on its stream: 1024 queued items that share their events, 64 answers,
/// two encoded chunks of 32 KiB, its task, and the allocator's rounding.
const WATCHER_BYTES: u64 = 192 << 10;

/// A stream of watches with one on everything: create { key: "\0", range_end: "\0" }.
fn watch(stream: u32) -> Vec<u8> {
    let create = [0x0a, 6, 0x0a, 1, 0, 0x12, 1, 0];
    let body = [&[0, 0, 0, 0, create.len() as u8][..], &create].concat();
    let mut bytes = raw::call(stream, "/etcdserverpb.Watch/Watch", None);
    bytes.extend(raw::frame(raw::DATA, 0, stream, &body));
    bytes
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn thousands_of_watchers_that_never_read_delay_nobody() {
    let target = Target::start();
    let store = target.connect().await;
    let range = KeyRange::prefix("write/");
    let mut reader =
        store.watch(WatchRequest { range, start_revision: 1 }).await.expect("it watches");
    let before = target.resident();
    let held: Vec<TcpStream> = (0..WATCH_CONNECTIONS)
        .map(|_| {
            let mut socket = raw::connect(target.client);
            for number in 0..WATCHERS {
                socket.write_all(&watch(2 * number + 1)).expect("it is taken");
            }
            socket
        })
        .collect();
    for number in 0..WRITES {
        put(&store, &format!("write/{}", number % 100), &[7; 512]).await;
    }
    target.serves().await;
    // A watcher that reads gets all events.
    let mut told = 0;
    while told < WRITES {
        let item = tokio::time::timeout(crate::member::TIMEOUT, reader.items.recv());
        match item.await.expect("it comes in time").expect("the watch goes on") {
            store::WatchItem::Events { events, .. } => told += events.len(),
            store::WatchItem::Progress { .. } => {}
            store::WatchItem::Compacted { .. } => panic!("nothing was compacted"),
        }
    }
    let watchers = WATCH_CONNECTIONS as u64 * u64::from(WATCHERS);
    // The 32 MiB are for the written history.
    target.assert_grown_less(before, watchers * WATCHER_BYTES + 32 * MIB);
    drop(held);
    target.serves().await;
}
