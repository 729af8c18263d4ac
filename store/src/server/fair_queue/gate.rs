//! Async side of the fair queue: requests wait here for their permit.

use std::sync::{Arc, Mutex, MutexGuard};

use tokio::sync::oneshot;

use super::ClientId;
use super::schedule::{Arrival, Limits, Schedule};
use crate::Error;

/// The fair queue of a member, shared by all its services. Uncontended, entering and leaving take
/// one lock each.
#[derive(Debug)]
pub(in crate::server) struct Gate {
    schedule: Mutex<Schedule<oneshot::Sender<Permit>>>,
}

/// Permission for one proposal in flight, released on drop.
#[derive(Debug)]
pub(in crate::server) struct Permit {
    /// `None` once the permit is released.
    gate: Option<Arc<Gate>>,
    bytes: usize,
}

impl Permit {
    fn new(gate: &Arc<Gate>, bytes: usize) -> Self {
        Self { gate: Some(Arc::clone(gate)), bytes }
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        if let Some(gate) = self.gate.take() {
            gate.lock().depart(self.bytes);
            gate.grant_turns();
        }
    }
}

impl Gate {
    pub(in crate::server) fn new(limits: Limits) -> Arc<Self> {
        Arc::new(Self { schedule: Mutex::new(Schedule::new(limits)) })
    }

    fn lock(&self) -> MutexGuard<'_, Schedule<oneshot::Sender<Permit>>> {
        self.schedule.lock().expect("no code panics while it holds the schedule")
    }

    /// Waits for permission to propose `bytes`. A caller that is dropped while it waits leaves the
    /// queue.
    pub(in crate::server) async fn enter(
        self: &Arc<Self>,
        client: ClientId,
        bytes: usize,
    ) -> Result<Permit, Error> {
        let mut turn = None;
        let arrival = self.lock().arrive(client, bytes, || {
            let (sender, receiver) = oneshot::channel();
            turn = Some(receiver);
            sender
        });
        let number = match arrival {
            Arrival::Admitted => return Ok(Permit::new(self, bytes)),
            Arrival::Refused => return Err(Error::TooManyRequests),
            Arrival::Waiting(number) => number,
        };
        let turn = turn.expect("a waiting request has a ticket");
        let mut place = Place { gate: self, client, number, left: false };
        let permit = turn.await;
        place.left = true;
        // The gate never drops the ticket of a waiting request.
        permit.map_err(|_| Error::Stopped)
    }

    /// Number of queued requests.
    pub(in crate::server) fn waiting(&self) -> usize {
        self.lock().waiting()
    }

    /// Grants permits to queued requests while the limits allow it.
    fn grant_turns(self: &Arc<Self>) {
        loop {
            let Some((turn, bytes)) = self.lock().next() else { return };
            if let Err(mut permit) = turn.send(Permit::new(self, bytes)) {
                // The waiter was cancelled at the same time. Dropping the permit would recurse into
                // this function.
                permit.gate = None;
                self.lock().depart(bytes);
            }
        }
    }
}

/// A place in a queue.
struct Place<'a> {
    gate: &'a Arc<Gate>,
    client: ClientId,
    number: u64,
    left: bool,
}

impl Drop for Place<'_> {
    fn drop(&mut self) {
        if !self.left && self.gate.lock().abandon(self.client, self.number) {
            // A request behind a large one may fit now.
            self.gate.grant_turns();
        }
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;

    const LIMITS: Limits = Limits {
        in_flight: 1,
        in_flight_bytes: 100,
        waiting_per_client: 2,
        waiting: 3,
        waiting_bytes: 100,
    };

    #[tokio::test]
    async fn a_permit_that_ends_wakes_the_next_in_turn() {
        let gate = Gate::new(LIMITS);
        let first = gate.enter(ClientId(1), 1).await.expect("there is room");
        let mut second = Box::pin(gate.enter(ClientId(1), 1));
        let mut third = Box::pin(gate.enter(ClientId(1), 1));
        let mut other = Box::pin(gate.enter(ClientId(2), 1));
        for waiting in [&mut second, &mut third, &mut other] {
            assert!(waiting.now_or_never().is_none());
        }
        assert_eq!(gate.waiting(), 3);
        let refused = gate.enter(ClientId(3), 1).await.expect_err("there is no room to wait");
        assert_eq!(refused, Error::TooManyRequests);
        drop(first);
        let second = second.await.expect("it is its turn");
        assert!((&mut third).now_or_never().is_none());
        drop(second);
        let other = other.await.expect("the other client comes first");
        assert!((&mut third).now_or_never().is_none());
        drop(other);
        drop(third.await.expect("its turn comes"));
        assert_eq!(gate.waiting(), 0);
    }

    #[tokio::test]
    async fn a_dropped_waiter_holds_nothing() {
        let gate = Gate::new(LIMITS);
        let first = gate.enter(ClientId(1), 1).await.expect("there is room");
        let mut gone = Box::pin(gate.enter(ClientId(1), 1));
        let mut woken = Box::pin(gate.enter(ClientId(1), 1));
        assert!((&mut gone).now_or_never().is_none());
        assert!((&mut woken).now_or_never().is_none());
        drop(gone);
        assert_eq!(gate.waiting(), 1);
        drop(first);
        // Its permit was granted, and it is dropped without having seen it.
        drop(woken);
        let again = gate.enter(ClientId(1), 1).now_or_never();
        again.expect("nobody is in the way").expect("there is room");
    }
}
