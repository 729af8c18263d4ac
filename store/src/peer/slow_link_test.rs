//! Tests of a member behind a link of 4 Mbit/s.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

use super::testing::{TestCluster, Transport, until};
use crate::Store;
use crate::testing::put;

const TIME_PER_BYTE: Duration = Duration::from_micros(2);

/// Forwards connections to `target`, slowly in that direction, and counts those bytes.
async fn relay(listener: TcpListener, target: String, sent: Arc<AtomicUsize>) {
    let mut connections = JoinSet::new();
    while let Ok((near, _)) = listener.accept().await {
        let Ok(far) = TcpStream::connect(&target).await else { continue };
        near.set_nodelay(true).and(far.set_nodelay(true)).expect("the sockets are open");
        let (mut from_near, mut to_near) = near.into_split();
        let (mut from_far, mut to_far) = far.into_split();
        let sent = Arc::clone(&sent);
        connections.spawn(async move { tokio::io::copy(&mut from_far, &mut to_near).await });
        // Bytes wait here, not in the socket: TCP takes a window that stays closed for a stall.
        let (mut to_queue, mut queue) = tokio::io::duplex(8 << 20);
        connections.spawn(async move { tokio::io::copy(&mut from_near, &mut to_queue).await });
        connections.spawn(async move {
            let mut buffer = vec![0; 16 << 10];
            while let count @ 1.. = queue.read(&mut buffer).await? {
                sent.fetch_add(count, Ordering::Relaxed);
                tokio::time::sleep(TIME_PER_BYTE * count as u32).await;
                to_far.write_all(&buffer[..count]).await?;
            }
            Ok(0)
        });
    }
}

async fn assert_catches_up(by_snapshot: bool) {
    const VALUE_BYTES: usize = 1 << 20;
    let mut cluster = TestCluster::prepare(3, Transport::Sockets, true).await;
    for member in &mut cluster.members {
        // Room for a busy machine. The transfer still takes more than two of these.
        member.config.cluster.election_timeout = Duration::from_secs(2);
    }
    cluster.open_all().await;
    let slow = cluster.follower().await;
    cluster.stop(slow).await;
    let leader = cluster.store(cluster.leader().await).clone();
    for key in ["a", "b"] {
        leader.put(put(key, &"v".repeat(VALUE_BYTES))).await.expect("a put is accepted");
    }
    if by_snapshot {
        leader.defragment().await.expect("a snapshot replaces the log");
    }
    let (listener, target) = cluster.members[slow].move_behind_relay().await;
    let sent = Arc::new(AtomicUsize::new(0));
    let relay = tokio::spawn(relay(listener, target, Arc::clone(&sent)));
    cluster.open(slow).await.expect("the member opens");
    let is_level = || cluster.store(slow).current_revision() == leader.current_revision();
    until("the member catches up", is_level).await;
    let (sent, lacked) = (sent.load(Ordering::Relaxed), 2 * VALUE_BYTES);
    assert!(sent <= 2 * lacked, "{sent} bytes were sent for {lacked}");
    cluster.stop_all().await;
    relay.abort();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "takes long"]
async fn entries_cross_a_slow_link() {
    assert_catches_up(false).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "takes long"]
async fn a_snapshot_crosses_a_slow_link() {
    assert_catches_up(true).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn entries_reach_a_member_whose_first_url_is_silent() {
    let mut cluster = TestCluster::prepare(3, Transport::Sockets, false).await;
    // It never answers a handshake. Its host sorts before the members' own.
    let silent = TcpListener::bind("127.0.0.10:0").await.expect("a port is free");
    let silent = format!("https://{}", silent.local_addr().expect("it is bound"));
    for member in &mut cluster.members {
        member.config.cluster.initial[2].peer_urls.insert(0, silent.clone());
    }
    cluster.members[2].config.peer_urls.insert(0, silent);
    // So another member leads.
    for number in [0, 1] {
        cluster.open(number).await.expect("the member opens");
    }
    cluster.store(cluster.leader().await).put(put("a", "b")).await.expect("a put is accepted");
    cluster.open(2).await.expect("the member opens");
    until("the member catches up", || cluster.store(2).current_revision() == 2).await;
    cluster.stop_all().await;
}
