//! Tests of an orderly stop: long-lived calls end so that clients resume them after a restart.

use std::process::Stdio;

use futures::stream;
use store_proto::etcdserverpb as pb;
use store_proto::etcdserverpb::lease_client::LeaseClient;
use store_proto::etcdserverpb::watch_client::WatchClient;
use store_proto::etcdserverpb::watch_request::RequestUnion;
use store_proto::v3electionpb as election;
use store_proto::v3electionpb::election_client::ElectionClient;
use store_proto::v3lockpb as lock;
use store_proto::v3lockpb::lock_client::LockClient;
use tokio::io::{AsyncBufReadExt, BufReader, Lines};
use tokio::process::{Child, ChildStdout};
use tonic::{Code, Status, Streaming};

use super::etcdctl_test::Etcdctl;
use super::testing::Served;
use crate::peer::testing::{TIMEOUT, until};
use crate::{Config, Store, testing};

const STOPPED: (Code, &str) = (Code::Unavailable, "etcdserver: server stopped");

async fn put(served: &Served, key: &'static str, value: &'static str) {
    served.store.put(testing::put(key, value)).await.expect("a put is accepted");
}

async fn watchers(served: &Served, count: usize) {
    until("so many watchers", || served.store.published.hub.watchers().0 == count).await;
}

/// The status that ends a stream.
async fn end<T>(mut stream: Streaming<T>) -> Status {
    loop {
        match stream.message().await {
            Ok(Some(_)) => {}
            Ok(None) => return Status::ok("the stream ended without an error"),
            Err(status) => return status,
        }
    }
}

fn watch(key: &'static str) -> pb::WatchRequest {
    let create = pb::WatchCreateRequest { key: key.into(), ..Default::default() };
    pb::WatchRequest { request_union: Some(RequestUnion::CreateRequest(create)) }
}

fn open<T: Send + 'static>(first: T) -> impl futures::Stream<Item = T> + Send + 'static {
    futures::StreamExt::chain(stream::iter([first]), stream::pending())
}

/// Long-lived calls of a client: a watch, keep-alives, an observed election, and waits for a lock
/// and an election. Returns how each ends.
async fn long_lived(served: &Served) -> Vec<tokio::task::JoinHandle<Status>> {
    put(served, "lock/1", "").await;
    put(served, "election/1", "").await;
    let channel = served.connect().await.channel();
    let mut ends = Vec::new();
    let answers = WatchClient::new(channel.clone()).watch(open(watch("a"))).await;
    ends.push(tokio::spawn(end(answers.expect("it opens").into_inner())));
    let keep_alive = open(pb::LeaseKeepAliveRequest { id: 1 });
    let answers = LeaseClient::new(channel.clone()).lease_keep_alive(keep_alive).await;
    ends.push(tokio::spawn(end(answers.expect("it opens").into_inner())));
    let request = election::LeaderRequest { name: "election".into() };
    let answers = ElectionClient::new(channel.clone()).observe(request).await;
    ends.push(tokio::spawn(end(answers.expect("it opens").into_inner())));
    let mut client = LockClient::new(channel.clone());
    ends.push(tokio::spawn(async move {
        let request = lock::LockRequest { name: "lock".into(), lease: 0 };
        client.lock(request).await.expect_err("somebody else has the lock")
    }));
    let mut client = ElectionClient::new(channel);
    ends.push(tokio::spawn(async move {
        let request = election::CampaignRequest { name: "election".into(), ..Default::default() };
        client.campaign(request).await.expect_err("somebody else leads")
    }));
    watchers(served, 4).await;
    ends
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn long_lived_calls_end_with_a_status_that_clients_retry() {
    let served = Served::start().await;
    let ends = long_lived(&served).await;
    served.stop().await;
    for (at, end) in ends.into_iter().enumerate() {
        let end = tokio::time::timeout(TIMEOUT, end).await.expect("it ends").expect("no panic");
        assert_eq!((end.code(), end.message()), STOPPED, "call {at}");
    }
}

/// The same when the store stops by itself and the listener goes on.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn watches_of_a_stopped_store_end_with_a_status_that_clients_retry() {
    let served = Served::start().await;
    let channel = served.connect().await.channel();
    let answers = WatchClient::new(channel.clone()).watch(open(watch("a"))).await;
    let end_of_first = tokio::spawn(end(answers.expect("it opens").into_inner()));
    watchers(&served, 1).await;
    served.store.shutdown().await;
    let first = end_of_first.await.expect("no panic");
    assert_eq!((first.code(), first.message()), STOPPED);
    let late = match WatchClient::new(channel).watch(open(watch("a"))).await {
        Ok(answers) => end(answers.into_inner()).await,
        Err(status) => status,
    };
    assert_eq!((late.code(), late.message()), STOPPED);
    served.stop().await;
}

/// A running etcdctl.
struct Running {
    _process: Child,
    lines: Lines<BufReader<ChildStdout>>,
}

impl Running {
    fn start(etcdctl: &Etcdctl, arguments: &[&str]) -> Self {
        let mut command = etcdctl.command(arguments);
        let mut process = command.stdout(Stdio::piped()).spawn().expect("etcdctl starts");
        let lines = BufReader::new(process.stdout.take().expect("it is piped")).lines();
        Self { _process: process, lines }
    }

    async fn line(&mut self) -> String {
        let line = tokio::time::timeout(TIMEOUT, self.lines.next_line()).await;
        line.expect("a line comes").expect("it is text").expect("etcdctl goes on")
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs etcdctl"]
async fn etcdctls_watches_and_locks_survive_a_restart() {
    let files = tempfile::tempdir().expect("a directory is made");
    let config = Config { data_dir: Some(files.path().to_owned()), ..Config::default() };
    let mut served = Served::with(config).await;
    let etcdctl = Etcdctl::of(&served);
    put(&served, "lock/1", "").await;
    put(&served, "election/1", "first").await;
    let mut watch = Running::start(&etcdctl, &["watch", "a"]);
    let mut lock = Running::start(&etcdctl, &["lock", "lock", "--ttl", "60"]);
    let mut elect = Running::start(&etcdctl, &["elect", "-l", "election"]);
    assert_eq!([elect.line().await, elect.line().await], ["election/1", "first"]);
    watchers(&served, 3).await;
    for value in ["one", "two"] {
        served = served.restart().await;
        watchers(&served, 3).await;
        put(&served, "a", value).await;
        let lines = [watch.line().await, watch.line().await, watch.line().await];
        assert_eq!(lines, ["PUT", "a", value]);
        put(&served, "election/1", value).await;
        assert_eq!([elect.line().await, elect.line().await], ["election/1", value]);
    }
    served.store.delete_range(testing::delete("lock/1")).await.expect("a delete is accepted");
    assert!(lock.line().await.starts_with("lock/"), "the lock's key is printed");
    served.stop().await;
}

/// Watches on quiet keys are freed when they are cancelled, and with their stream or connection.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn ended_watches_leave_nothing_in_the_hub() {
    let served = Served::start().await;
    let remote = served.connect().await;
    let (requests, outgoing) = tokio::sync::mpsc::channel(2048);
    for _ in 0..1000 {
        requests.send(watch("quiet")).await.expect("there is room");
    }
    let outgoing = tokio_stream::wrappers::ReceiverStream::new(outgoing);
    let answers = remote.watches().watch(outgoing).await.expect("it opens").into_inner();
    let reading = tokio::spawn(end(answers));
    watchers(&served, 1000).await;
    for watch_id in 0..400 {
        let cancel = RequestUnion::CancelRequest(pb::WatchCancelRequest { watch_id });
        let request = pb::WatchRequest { request_union: Some(cancel) };
        requests.send(request).await.expect("there is room");
    }
    watchers(&served, 600).await;
    drop(requests);
    reading.abort();
    watchers(&served, 0).await;
    // A client that ends with an open stream. Its runtime has the connection.
    let client = tokio::runtime::Runtime::new().expect("a runtime");
    let entered = client.enter();
    let channel = served.connect().await.channel();
    let answers = WatchClient::new(channel).watch(open(watch("quiet"))).await;
    let _answers = answers.expect("it opens");
    watchers(&served, 1).await;
    drop(entered);
    client.shutdown_background();
    watchers(&served, 0).await;
    served.stop().await;
}
