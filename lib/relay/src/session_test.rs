use std::io::{self, ErrorKind};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;
use std::task::{Context, Poll};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, ReadBuf, duplex};
use tokio::net::{TcpListener, TcpStream};

use crate::{Buffered, End, first_byte, relay, relay_lingering};

/// Held by the tests that depend on free pipes, or use them up.
static PIPES: tokio::sync::Mutex<()> = tokio::sync::Mutex::const_new(());

async fn pair() -> (TcpStream, TcpStream) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let near = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
    (near, listener.accept().await.unwrap().0)
}

/// Bytes in which a lost, repeated or foreign chunk shows.
fn pattern(seed: u32, length: u32) -> Vec<u8> {
    (0..length / 4).flat_map(|index| (index ^ (seed << 24)).to_le_bytes()).collect()
}

/// Sends all and closes its side, while it reads to the end.
async fn exchange(stream: impl AsyncRead + AsyncWrite, bytes: &[u8]) -> Vec<u8> {
    let (mut reader, mut writer) = tokio::io::split(stream);
    let mut received = Vec::new();
    let sending = async { writer.write_all(bytes).await.and(writer.shutdown().await) };
    tokio::try_join!(sending, reader.read_to_end(&mut received)).unwrap();
    received
}

#[derive(Default)]
struct Counts {
    spliced_reads: AtomicUsize,
    refused_writes: AtomicUsize,
}

struct Watched(TcpStream, Arc<Counts>);

impl End for Watched {
    fn bare_socket(&self) -> Option<(&TcpStream, usize)> {
        self.0.bare_socket()
    }

    fn note_spliced_read(&mut self, bytes: usize) {
        self.1.spliced_reads.fetch_add(bytes, Relaxed);
    }
}

impl AsyncRead for Watched {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_read(context, buffer)
    }
}

impl AsyncWrite for Watched {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let outcome = Pin::new(&mut self.0).poll_write(context, bytes);
        self.1.refused_writes.fetch_add(usize::from(outcome.is_pending()), Relaxed);
        outcome
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_shutdown(context)
    }
}

/// A client and a server with a relay between them, and the counts of the relay's two ends.
async fn relayed() -> (TcpStream, TcpStream, Arc<Counts>, tokio::task::JoinHandle<io::Result<()>>) {
    let ((client, front), (back, server)) = (pair().await, pair().await);
    let counts = Arc::new(Counts::default());
    let mut ends = (Watched(front, counts.clone()), Watched(back, counts.clone()));
    (client, server, counts, tokio::spawn(async move { relay(&mut ends.0, &mut ends.1).await }))
}

#[tokio::test(flavor = "multi_thread")]
async fn more_connections_than_pipes_get_their_own_bytes_in_both_directions() {
    let _pipes = PIPES.lock().await;
    let connections = (0..40).map(|seed| {
        tokio::spawn(async move {
            let (client, server, counts, relay) = relayed().await;
            let (request, response) = (pattern(seed, 1 << 20), pattern(seed + 100, 2 << 20));
            let received = tokio::join!(exchange(client, &request), exchange(server, &response));
            assert!(received == (response, request), "connection {seed}");
            relay.await.unwrap().unwrap();
            counts.spliced_reads.load(Relaxed)
        })
    });
    let mut spliced = 0;
    for connection in connections.collect::<Vec<_>>() {
        spliced += connection.await.unwrap();
    }
    assert_eq!(spliced > 0, cfg!(target_os = "linux"));
}

#[tokio::test]
async fn a_stalled_receiver_gives_up_its_pipe_and_loses_nothing() {
    let _pipes = PIPES.lock().await;
    let (mut client, mut server, counts, _relay) = relayed().await;
    let response = Arc::new(pattern(1, 64 << 20));
    let sent = response.clone();
    tokio::spawn(async move { server.write_all(&sent).await });
    // In the end the backlog is one of bytes, whose write is refused.
    while counts.refused_writes.load(Relaxed) == 0 {
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    let mut received = Vec::new();
    client.read_to_end(&mut received).await.unwrap();
    assert!(received == *response);
    assert_eq!(counts.spliced_reads.load(Relaxed) > 0, cfg!(target_os = "linux"));
}

#[tokio::test]
async fn an_answer_follows_a_half_close() {
    let (client, mut server, _, relay) = relayed().await;
    let serving = async move {
        let mut request = Vec::new();
        server.read_to_end(&mut request).await.unwrap();
        server.write_all(&request).await.unwrap();
    };
    assert_eq!(tokio::join!(exchange(client, b"echo"), serving).0, b"echo");
    relay.await.unwrap().unwrap();
}

#[tokio::test]
async fn a_client_that_leaves_ends_an_endless_download() {
    let (mut client, mut server, _, relay) = relayed().await;
    tokio::spawn(async move { tokio::io::copy(&mut tokio::io::repeat(7), &mut server).await });
    client.read_exact(&mut vec![0; 4 << 20]).await.unwrap();
    drop(client);
    assert!(relay.await.unwrap().is_err());
}

fn reset(stream: TcpStream) {
    stream.set_zero_linger().unwrap();
    drop(stream);
}

/// The bytes of a stream, and the error that has ended them.
async fn read_all(stream: &mut TcpStream) -> (Vec<u8>, Option<ErrorKind>) {
    let mut received = Vec::new();
    let outcome = stream.read_to_end(&mut received).await;
    (received, outcome.err().map(|error| error.kind()))
}

#[tokio::test]
async fn a_reset_of_either_side_arrives_as_one() {
    for is_download in [true, false] {
        let (mut sender, mut receiver, _, _relay) = relayed().await;
        if is_download {
            std::mem::swap(&mut sender, &mut receiver);
        }
        sender.write_all(b"part").await.unwrap();
        reset(sender);
        let expected = (b"part".to_vec(), Some(ErrorKind::ConnectionReset));
        assert_eq!(read_all(&mut receiver).await, expected);
    }
}

#[tokio::test]
async fn a_reset_that_a_write_meets_is_passed_on_too() {
    let (mut client, mut front) = pair().await;
    let (mut back, server) = pair().await;
    client.write_all(b"request").await.unwrap();
    reset(server);
    front.peek(&mut [0]).await.unwrap();
    back.readable().await.unwrap();
    relay(&mut front, &mut back).await.unwrap_err();
    drop(front);
    assert_eq!(read_all(&mut client).await.1, Some(ErrorKind::ConnectionReset));
}

#[tokio::test]
async fn a_reset_before_the_first_byte_is_passed_on() {
    let (mut client, front) = pair().await;
    let (back, server) = pair().await;
    reset(server);
    first_byte(&front, &back).await.unwrap_err();
    drop(front);
    assert_eq!(read_all(&mut client).await.1, Some(ErrorKind::ConnectionReset));
}

#[tokio::test]
async fn a_relay_that_is_dropped_resets_both_sides_also_below_another_layer() {
    let (mut client, front) = pair().await;
    let (mut back, mut server) = pair().await;
    let mut front = Buffered::over(front, |socket| Some(socket));
    let relaying = tokio::spawn(async move { relay(&mut front, &mut back).await });
    client.write_u8(7).await.unwrap();
    server.read_u8().await.unwrap();
    relaying.abort();
    for stream in [&mut client, &mut server] {
        assert_eq!(read_all(stream).await.1, Some(ErrorKind::ConnectionReset));
    }
}

#[cfg(target_os = "linux")]
#[tokio::test]
async fn a_slow_receiver_gets_what_was_sent_before_the_reset() {
    let (mut client, mut front) = pair().await;
    let (mut back, server) = pair().await;
    // Until the client reads, the end of this stays in the relay's socket.
    let mut queued = 0;
    front.writable().await.unwrap();
    while let Ok(bytes) = front.try_write(&[7; 1 << 16]) {
        queued += bytes;
    }
    reset(server);
    back.readable().await.unwrap();
    let relaying = async move { relay(&mut front, &mut back).await };
    let (outcome, (received, end)) = tokio::join!(biased; relaying, read_all(&mut client));
    assert!(outcome.is_err());
    assert_eq!((received.len(), end), (queued, Some(ErrorKind::ConnectionReset)));
}

#[tokio::test(start_paused = true)]
async fn the_bytes_of_a_side_that_has_left_reach_one_that_still_talks_and_never_closes() {
    let ((mut client, one), (mut server, other)) = (duplex(1000), duplex(8));
    client.write_all(&[7; 1000]).await.unwrap();
    drop(client);
    let serving = async {
        server.write_all(&[0; 100]).await.expect("output is read and dropped");
        let mut read = Vec::new();
        server.read_to_end(&mut read).await.unwrap();
        read
    };
    let (mut one, mut other) = (Buffered::new(one), Buffered::new(other));
    let (outcome, read) = tokio::join!(relay_lingering(&mut one, &mut other), serving);
    assert!(outcome.is_err());
    assert_eq!(read, [7; 1000]);
}

#[tokio::test]
async fn a_stream_with_a_buffer_of_its_own_is_flushed() {
    let ((mut client, one), (mut server, other)) = (duplex(64), duplex(64));
    tokio::spawn(async move {
        relay(&mut Buffered::new(one), &mut Buffered::new(tokio::io::BufWriter::new(other))).await
    });
    client.write_all(b"?").await.unwrap();
    assert_eq!(server.read_u8().await.unwrap(), b'?');
}
