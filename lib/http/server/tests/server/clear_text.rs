//! Timeouts, the limit on connections, and the orderly stop.

use http_server::Execution;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::Instant;

use super::*;

const BOTH: [Execution; 2] = [Execution::Tasks, Execution::Connection];

async fn connect(served: &Served) -> TcpStream {
    TcpStream::connect(served.address).await.expect("connected")
}

#[tokio::test(start_paused = true)]
async fn silent_and_slow_clients_are_hung_up_on() {
    for execution in BOTH {
        let served = Served::start(Security::Plain, Limits { execution, ..Limits::DEFAULT }).await;
        let late = "GET /in/600000 HTTP/1.1\r\nHost: a\r\n\r\n";
        for (said, expected, seconds) in [
            ("", "", 32..200),
            ("GET / HT", "", 32..200),
            ("PRI * HTTP/2.0\r\n", "", 32..200),
            // A client of HTTP/2 that sends its settings, and does not answer a ping.
            ("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0", "", 80..200),
            (GET, "nobody", 32..200),
            // A response that is under way keeps its connection.
            (late, "late\r\n0\r\n\r\n", 600..800),
        ] {
            let start = Instant::now();
            let answer = ask(&mut connect(&served).await, said).await;
            assert!(answer.ends_with(expected), "{said:?}: {answer:?}");
            let took = start.elapsed().as_secs();
            assert!(seconds.contains(&took), "{said:?} took {took} s, not {seconds:?}");
        }
        served.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_preface_that_comes_byte_by_byte_is_answered_with_settings() {
    const SETTINGS: u8 = 4;
    let served = Served::start(Security::Plain, Limits::DEFAULT).await;
    let mut client = connect(&served).await;
    client.set_nodelay(true).expect("set");
    for byte in b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" {
        client.write_all(&[*byte]).await.expect("sent");
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    let mut head = [0; 9];
    client.read_exact(&mut head).await.expect("a frame");
    assert_eq!(head[3], SETTINGS);
    drop(client);
    served.stop().await;
}

#[tokio::test]
async fn clients_wait_for_their_turn() {
    let served = Served::start(Security::Plain, Limits { connections: 1, ..Limits::DEFAULT }).await;
    let mut first = connect(&served).await;
    first.write_all(GET.as_bytes()).await.expect("sent");
    read_until(&mut first, "nobody").await;
    let mut second = connect(&served).await;
    second.write_all(GET.as_bytes()).await.expect("sent");
    let early = tokio::time::timeout(Duration::from_millis(100), second.readable()).await;
    assert!(early.is_err(), "served beside the first");
    drop(first);
    read_until(&mut second, "nobody").await;
    served.stop().await;
}

#[tokio::test]
async fn a_client_without_a_request_makes_room_and_one_that_has_asked_stays() {
    let head_timeout = Duration::from_secs(3600);
    let limits = Limits { connections: 2, head_timeout, idle_timeout: None, ..Limits::DEFAULT };
    let served = Served::start(Security::Plain, limits).await;
    let mut oldest = connect(&served).await;
    oldest.write_all(GET.as_bytes()).await.expect("sent");
    read_until(&mut oldest, "nobody").await;
    // After its preface, no timeout of a request's head applies to a client of HTTP/2.
    let mut silent = connect(&served).await;
    let preface = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0";
    silent.write_all(preface).await.expect("sent");
    let mut newcomer = connect(&served).await;
    let answered = async {
        for stream in [&mut newcomer, &mut oldest] {
            stream.write_all(GET.as_bytes()).await.expect("sent");
            read_until(stream, "nobody").await;
        }
    };
    tokio::time::timeout(Duration::from_secs(60), answered).await.expect("both are served");
    ask(&mut silent, "").await;
    served.stop().await;
}

#[tokio::test]
async fn running_requests_may_finish_at_a_stop_if_they_do_soon() {
    for execution in BOTH {
        let drain_timeout = Duration::from_secs(1);
        let limits = Limits { execution, drain_timeout, ..Limits::DEFAULT };
        let served = Served::start(Security::Plain, limits).await;
        let (mut soon, mut never) = (connect(&served).await, connect(&served).await);
        let (mut idle, mut silent) = (connect(&served).await, connect(&served).await);
        for (stream, path, begin) in [
            (&mut soon, "/in/200", "200 OK"),
            (&mut never, "/endless", "first\r\n"),
            (&mut idle, "/", "nobody"),
        ] {
            let request = format!("GET {path} HTTP/1.1\r\nHost: a\r\n\r\n");
            stream.write_all(request.as_bytes()).await.expect("sent");
            read_until(stream, begin).await;
        }
        let start = Instant::now();
        served.stop.cancel();
        assert_eq!([ask(&mut idle, "").await, ask(&mut silent, "").await], ["", ""]);
        let answer = ask(&mut soon, "").await;
        assert!(answer.ends_with("late\r\n0\r\n\r\n"), "{answer:?}");
        assert_eq!(ask(&mut never, "").await, "");
        assert!(start.elapsed() >= drain_timeout, "it had its time");
        TcpStream::connect(served.address).await.expect_err("nobody listens");
        served.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_retired_server_tells_its_clients_and_cuts_no_response() {
    let socket = std::net::TcpListener::bind("127.0.0.1:0").expect("a port is free");
    socket.set_nonblocking(true).expect("a socket");
    let address = socket.local_addr().expect("an address");
    let own = TcpListener::from_std(socket.try_clone().expect("a socket")).expect("a runtime");
    let (retired, router) = (CancellationToken::new(), Router::new());
    let router = router.route("/in/{milliseconds}", get(late)).route("/", get(async || "here"));
    let server = tokio::spawn(http_server::serve(
        http_server::Listener::Shared(own, retired.clone()),
        Security::Plain,
        Limits::DEFAULT,
        move |_: &Client| router.clone().map_request(|request: Request<Incoming>| request),
        CancellationToken::new(),
    ));
    // Paused time does not jump while blocking work runs.
    let (resume, waiting) = std::sync::mpsc::channel::<()>();
    tokio::task::spawn_blocking(move || waiting.recv());
    let open = async |request: &str, answer: &str| {
        let mut stream = TcpStream::connect(address).await.expect("connected");
        stream.write_all(request.as_bytes()).await.expect("sent");
        read_until(&mut stream, answer).await;
        stream
    };
    let (mut busy, mut idle) = (open(GET, "here").await, open(GET, "here").await);
    let mut slow = open("GET /in/600000 HTTP/1.1\r\nHost: a\r\n\r\n", "200 OK").await;

    retired.cancel();
    let last = ask(&mut busy, GET).await;
    assert!(last.contains("connection: close") && last.ends_with("here"), "{last}");
    let _next = TcpStream::connect(address).await.expect("connected");
    drop(resume);
    assert_eq!(ask(&mut idle, "").await, "");
    read_until(&mut slow, "late").await;
    server.await.expect("the server ends with its last connection");
    socket.accept().expect("a new client is left to the successor");
}
