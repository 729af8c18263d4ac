//! Both directions of a relay, and its end.
//!
//! The directions are independent, and each passes a half-close on. A side that has left can take nothing more, but what
//! it has sent is still delivered. Bytes for it are read and dropped, since a sender that waits for room may not read.
//! If it has reset its connection, the other side gets a [reset](crate::reset) after those bytes.

use std::future::poll_fn;
use std::io::{self, ErrorKind};
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use tokio::time::{Sleep, sleep};

use crate::direction::{Direction, Step};
use crate::end::End;
use crate::reset::{Delivery, finish_on_close, reset_on_close};

/// Time for one side to take the last bytes of the other, whose connection has broken.
const LINGER: Duration = Duration::from_secs(60);

/// Copies until both sides have closed, or one has broken. Succeeds only if all was passed on.
///
/// The caller then closes both ends without shutting them down. That resets each one whose bytes were cut short, by a
/// break of the other or by the drop of this future.
pub async fn relay(one: &mut (dyn End + Send), other: &mut (dyn End + Send)) -> io::Result<()> {
    Session::default().run(one, other).await
}

/// As [`relay`], for protocols that mark their own end: after a break, the other side gets a half-close and a minute to
/// close by itself. To close a socket with unread input resets it, which can destroy bytes that its peer has yet to read.
pub async fn relay_lingering(
    one: &mut (dyn End + Send),
    other: &mut (dyn End + Send),
) -> io::Result<()> {
    Session { lingers: true, ..Session::default() }.run(one, other).await
}

#[derive(Clone, Copy, Default, PartialEq)]
enum Phase {
    #[default]
    Copying,
    /// The source has ended, and the sink is being told.
    Closing,
    Ended,
}

#[derive(Default)]
struct Session {
    directions: [Direction; 2],
    phases: [Phase; 2],
    lingers: bool,
    /// By the direction whose source it is.
    is_broken: [bool; 2],
    /// True for a side that has broken before its ordinary end.
    is_cut_short: [bool; 2],
    deliveries: [Delivery; 2],
    /// The first break.
    error: Option<io::Error>,
    deadline: Option<Pin<Box<Sleep>>>,
}

impl Session {
    async fn run(
        &mut self,
        one: &mut (dyn End + Send),
        other: &mut (dyn End + Send),
    ) -> io::Result<()> {
        // Some systems refuse options on a socket that is reset already. Its first read tells that.
        let _ = reset_on_close(one);
        let _ = reset_on_close(other);
        poll_fn(|context| self.poll(context, one, other)).await
    }

    fn poll(
        &mut self,
        context: &mut Context<'_>,
        one: &mut dyn End,
        other: &mut dyn End,
    ) -> Poll<io::Result<()>> {
        // In turns, so that a download cannot starve the other direction.
        loop {
            let forth = self.poll_direction(context, 0, one, other);
            let back = self.poll_direction(context, 1, other, one);
            if self.is_over(context, [one, other]) {
                return Poll::Ready(self.error.take().map_or(Ok(()), Err));
            }
            if forth.is_pending() && back.is_pending() {
                return Poll::Pending;
            }
        }
    }

    /// Ready if something has changed.
    fn poll_direction(
        &mut self,
        context: &mut Context<'_>,
        index: usize,
        source: &mut dyn End,
        sink: &mut dyn End,
    ) -> Poll<()> {
        match self.phases[index] {
            Phase::Copying => match ready!(self.directions[index].poll_step(context, source, sink))
            {
                Step::Moved => {}
                Step::SourceClosed => self.phases[index] = Phase::Closing,
                Step::SourceFailed(error) => {
                    self.phases[index] = Phase::Closing;
                    self.is_cut_short[index] = true;
                    self.note_break(index, error);
                }
                Step::SinkFailed(error) => self.note_break(1 - index, error),
            },
            Phase::Closing => {
                let closed = if self.is_cut_short[index] && !self.lingers {
                    ready!(Pin::new(sink).poll_flush(context))
                } else {
                    ready!(Pin::new(&mut *sink).poll_shutdown(context))
                        .and_then(|()| finish_on_close(sink))
                };
                self.phases[index] = Phase::Ended;
                if let Err(error) = closed {
                    self.note_break(1 - index, error);
                }
            }
            Phase::Ended => return Poll::Pending,
        }
        Poll::Ready(())
    }

    fn note_break(&mut self, side: usize, error: io::Error) {
        self.is_broken[side] = true;
        // A write that has met the reset leaves only an ordinary end to the reads. These two follow a real one.
        self.is_cut_short[side] |=
            !matches!(error.kind(), ErrorKind::BrokenPipe | ErrorKind::NotConnected);
        self.error.get_or_insert(error);
    }

    /// True if each side that is left has the other's last bytes.
    fn is_delivered(&mut self, context: &mut Context<'_>, ends: [&dyn End; 2]) -> bool {
        (0..2).all(|side| {
            self.is_broken[side] || self.deliveries[side].poll(context, ends[side]).is_ready()
        })
    }

    fn is_over(&mut self, context: &mut Context<'_>, ends: [&dyn End; 2]) -> bool {
        let has_ended = self.phases.map(|phase| phase == Phase::Ended);
        let is_drained = (0..2).any(|side| self.is_broken[side] && has_ended[side]);
        let is_copied = has_ended == [true; 2] || is_drained && !self.lingers;
        if is_copied && (self.error.is_none() || self.is_delivered(context, ends)) {
            return true;
        }
        if self.error.is_none() || self.lingers && has_ended == [false; 2] {
            return false;
        }
        self.deadline
            .get_or_insert_with(|| Box::pin(sleep(LINGER)))
            .as_mut()
            .poll(context)
            .is_ready()
    }
}
