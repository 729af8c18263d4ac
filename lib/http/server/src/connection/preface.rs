//! Start of a connection: a timeout for the HTTP/2 preface, and a workaround for a malformed
//! `:authority` of old etcdctl.
//!
//! The timeout ends with the HTTP/2 preface. After that HTTP/2 has pings; HTTP/1, recognised by the
//! first byte, has its own header timeout. The preface is passed on whole, since hyper takes a part of it for a
//! malformed request of HTTP/1.
//!
//! Without TLS, etcdctl up to 3.4 sends the whole URL as `:authority` (`http://host:port`) for some
//! calls (`endpoint status`, `endpoint hashkv`, `snapshot save`, `defrag`). Go's server accepts
//! that; the HTTP/2 library here rejects the request as malformed before any handler sees it. So
//! the scheme is overwritten in place, in the first request of the connection, with characters that
//! an authority may have and whose Huffman codes have the same length: neither frames nor the
//! compression state change their size. Rejected: a patched HTTP/2 library.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::Sleep;

use crate::hpack::{AUTHORITY, literals};

/// The HTTP/2 connection preface.
pub(crate) const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
const FRAME_HEAD: usize = 9;
const HEADERS: u8 = 1;

/// `http://` in HPACK's Huffman code: 41 bits. The last bit is in the next character's byte.
const CODED: [u8; 5] = [0x9d, 0x29, 0xae, 0xe3, 0x0c];
/// `httpB--` in the same code, with equal code lengths.
const CODED_REPAIR: [u8; 5] = [0x9d, 0x29, 0xae, 0xea, 0xcb];
const PLAIN: &[u8] = b"http://";
const PLAIN_REPAIR: &[u8] = b"httpB--";

/// A socket wrapper that handles the first bytes, then only passes data on.
pub(crate) struct PrefaceStream<S> {
    socket: S,
    pending: Option<PendingPreface>,
    /// The part of an incomplete preface that has not been passed on.
    withheld: &'static [u8],
    repair: Option<Repair>,
}

impl<S> PrefaceStream<S> {
    /// The preface must arrive within `timeout`. `repairs` enables the workaround for old etcdctl.
    pub(crate) fn new(socket: S, timeout: Duration, repairs: bool) -> Self {
        let deadline = Box::pin(tokio::time::sleep(timeout));
        let pending = Some(PendingPreface { deadline, preface: 0 });
        Self { socket, pending, withheld: &[], repair: repairs.then(Repair::default) }
    }
}

/// The HTTP/2 preface that is still expected, with its deadline.
struct PendingPreface {
    deadline: Pin<Box<Sleep>>,
    /// Bytes of the preface received so far.
    preface: usize,
}

impl PendingPreface {
    /// True if `bytes`, received next, complete the preface or show that this is not HTTP/2.
    fn ends_with(&mut self, bytes: &[u8]) -> bool {
        let wanted = &PREFACE[self.preface..];
        let same = wanted.iter().zip(bytes).take_while(|(wanted, byte)| wanted == byte).count();
        self.preface += same;
        bytes.is_empty() || same < bytes.len() || self.preface == PREFACE.len()
    }
}

impl<S: AsyncRead + Unpin> PrefaceStream<S> {
    fn poll_socket(
        &mut self,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        let read = Pin::new(&mut self.socket).poll_read(context, buffer);
        if let Some(repair) = &mut self.repair
            && repair.process(&mut buffer.filled_mut()[before..]) == RepairState::Done
        {
            self.repair = None;
        }
        let Some(pending) = &mut self.pending else { return read };
        if read.is_ready() {
            if pending.ends_with(&buffer.filled()[before..]) {
                self.pending = None;
            }
            return read;
        }
        ready!(pending.deadline.as_mut().poll(context));
        Poll::Ready(Err(io::ErrorKind::TimedOut.into()))
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for PrefaceStream<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        while self.pending.is_some() && buffer.remaining() >= PREFACE.len() {
            buffer.put_slice(self.withheld);
            let read = self.poll_socket(context, buffer);
            if self.pending.is_none() {
                self.withheld = &[];
                return read;
            }
            let seen = self.pending.as_ref().map_or(0, |pending| pending.preface);
            self.withheld = &PREFACE[seen - (buffer.filled().len() - before)..seen];
            buffer.set_filled(before);
            ready!(read)?;
        }
        if self.withheld.is_empty() {
            return self.poll_socket(context, buffer);
        }
        // The buffer could not take the whole preface anyway.
        let (given, rest) = self.withheld.split_at(self.withheld.len().min(buffer.remaining()));
        buffer.put_slice(given);
        self.withheld = rest;
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for PrefaceStream<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.socket).poll_write(context, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.socket).poll_write_vectored(context, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.socket.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_shutdown(context)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum RepairState {
    More,
    /// The first request has passed, or this is not HTTP/2.
    Done,
}

/// Parser state of the `:authority` workaround.
#[derive(Debug, Default)]
struct Repair {
    /// Bytes of the preface that came.
    preface: usize,
    head: Vec<u8>,
    /// Bytes left of the current frame.
    left: usize,
    /// The flags of the current frame, if it is the first request's.
    request_flags: Option<u8>,
}

impl Repair {
    /// Processes the next bytes of the stream. A request that arrives in several reads is not
    /// repaired: Go writes a request's headers at once.
    fn process(&mut self, mut bytes: &mut [u8]) -> RepairState {
        while !bytes.is_empty() {
            if self.preface < PREFACE.len() {
                if bytes[0] != PREFACE[self.preface] {
                    return RepairState::Done;
                }
                self.preface += 1;
                bytes = &mut bytes[1..];
            } else if self.left > 0 {
                let part = self.left.min(bytes.len());
                let (frame, rest) = bytes.split_at_mut(part);
                if let Some(flags) = self.request_flags {
                    repair(flags, frame);
                    return RepairState::Done;
                }
                self.left -= part;
                bytes = rest;
            } else {
                self.head.push(bytes[0]);
                bytes = &mut bytes[1..];
                if self.head.len() == FRAME_HEAD {
                    let head = std::mem::take(&mut self.head);
                    self.left = usize::from(head[0]) << 16
                        | usize::from(head[1]) << 8
                        | usize::from(head[2]);
                    self.request_flags = (head[3] == HEADERS).then_some(head[4]);
                }
            }
        }
        RepairState::More
    }
}

/// Overwrites the scheme in a request's `:authority`, if it has one.
fn repair(flags: u8, payload: &mut [u8]) {
    let Some(authority) = literals(flags, payload).find(|literal| literal.name == AUTHORITY) else {
        return;
    };
    let value = &mut payload[authority.value];
    if !authority.is_huffman_coded {
        if value.starts_with(PLAIN) {
            value[..PLAIN.len()].copy_from_slice(PLAIN_REPAIR);
        }
    } else if value.starts_with(&CODED)
        && value.get(CODED.len()).is_some_and(|next| next & 0x80 == 0)
    {
        value[..CODED.len()].copy_from_slice(&CODED_REPAIR);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn frame(kind: u8, payload: &[u8]) -> Vec<u8> {
        let length = u8::try_from(payload.len()).expect("short");
        [&[0, 0, length, kind, 4, 0, 0, 0, 1][..], payload].concat()
    }

    fn stream(authority: &[u8]) -> Vec<u8> {
        let settings = frame(4, b"\x41\x8f\x9d\x29\xae\xe3\x0c\x00\x00");
        let request = frame(HEADERS, &[b"\x83\x86", authority, b"\x40\x01a\x01b"].concat());
        let second = frame(HEADERS, authority);
        [PREFACE, &settings, &request, &second].concat()
    }

    const LATIN: &[u8] = b"\x41\x10http://127.0.0.1";
    const LATIN_REPAIRED: &[u8] = b"\x41\x10httpB--127.0.0.1";
    const HUFFMAN: &[u8] = b"\x41\x8b\x9d\x29\xae\xe3\x0c\x08\x9d\x5c\x0b\x81\x70";
    const HUFFMAN_REPAIRED: &[u8] = b"\x41\x8b\x9d\x29\xae\xea\xcb\x08\x9d\x5c\x0b\x81\x70";

    #[tokio::test(start_paused = true)]
    async fn a_client_without_a_whole_preface_times_out() {
        use tokio::io::{AsyncReadExt, AsyncWriteExt};
        let timeout = Duration::from_secs(300);
        for (sent, stays) in [
            (&b""[..], false),
            (&PREFACE[..1], false),
            (&PREFACE[..PREFACE.len() - 1], false),
            (PREFACE, true),
            // Not HTTP/2: the HTTP/1 server has its own timeout.
            (b"G", true),
            (b"PRINT / HTTP/1.1", true),
        ] {
            let (mut client, server) = tokio::io::duplex(64);
            let mut preface = PrefaceStream::new(server, timeout, true);
            for byte in sent {
                client.write_all(&[*byte]).await.expect("there is room");
                assert_eq!(preface.read_u8().await.expect("it came in time"), *byte);
            }
            let next = tokio::time::timeout(2 * timeout, preface.read_u8()).await;
            let left = next.is_ok_and(|next| {
                next.expect_err("nothing came").kind() == io::ErrorKind::TimedOut
            });
            assert_eq!(left, !stays, "after {sent:?}");
        }
    }

    #[test]
    fn the_first_request_alone_is_repaired() {
        for (sent, repaired) in [(LATIN, LATIN_REPAIRED), (HUFFMAN, HUFFMAN_REPAIRED)] {
            let mut bytes = stream(sent);
            assert_eq!(Repair::default().process(&mut bytes), RepairState::Done);
            let mut expected = stream(sent);
            let at = expected.windows(sent.len()).position(|part| part == sent).expect("there");
            expected[at..at + sent.len()].copy_from_slice(repaired);
            assert_eq!(bytes, expected);
        }
    }

    #[test]
    fn the_stream_may_come_in_any_pieces_before_the_request() {
        let mut whole = stream(LATIN);
        Repair::default().process(&mut whole);
        let request = PREFACE.len() + FRAME_HEAD + 9 + FRAME_HEAD;
        for cut in 0..=request {
            let mut bytes = stream(LATIN);
            let mut repair = Repair::default();
            let (head, rest) = bytes.split_at_mut(cut);
            assert_eq!(repair.process(head), RepairState::More);
            assert_eq!(repair.process(rest), RepairState::Done);
            assert_eq!(bytes, whole, "cut at {cut}");
        }
    }

    #[test]
    fn valid_requests_are_not_changed() {
        for bytes in [
            b"GET /health HTTP/1.1\r\nHost: http://a\r\n\r\n".to_vec(),
            stream(b"\x41\x09127.0.0.1"),
            stream(b"\x41\x8b\x08\x9d\x5c\x0b\x81\x70\xe0\x82\x10\x41\x82"),
        ] {
            let mut looked = bytes.clone();
            Repair::default().process(&mut looked);
            assert_eq!(looked, bytes);
        }
    }
}
