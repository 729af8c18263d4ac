//! The seats and queues of all priority levels. Synchronous, and without a clock.
//!
//! A level can always fill its nominal seats. Beyond them it borrows what others may lend and do not use
//! at that moment. A flow waits in the shortest of a few queues that its hash picks, and queues take
//! turns, so a flood fills its own queues and delays another flow by one round at most.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use objects::fields::{at, number};
use serde_json::Value;
use tokio::sync::oneshot;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rejection {
    ConcurrencyLimit,
    QueueFull,
    TimeOut,
}

/// The spec of a priority level.
#[derive(Clone, Copy, Debug, Default)]
pub struct Limits {
    pub is_exempt: bool,
    shares: usize,
    lendable_percent: usize,
    borrowing_percent: Option<usize>,
    /// 0 for a level that rejects instead.
    queues: usize,
    hand_size: usize,
    queue_length: usize,
}

impl Limits {
    pub fn of(spec: &Value) -> Self {
        let is_exempt = spec["type"] == "Exempt";
        let part = &spec[if is_exempt { "exempt" } else { "limited" }];
        let count = |path: &str| u32::try_from(number(part, path)).unwrap_or(0) as usize;
        Self {
            is_exempt,
            shares: count("nominalConcurrencyShares"),
            lendable_percent: count("lendablePercent"),
            borrowing_percent: at(part, "borrowingLimitPercent")
                .map(|_| count("borrowingLimitPercent")),
            queues: count("limitResponse.queuing.queues"),
            hand_size: count("limitResponse.queuing.handSize"),
            queue_length: count("limitResponse.queuing.queueLengthLimit"),
        }
    }
}

/// A request's number, and the sender whose drop tells it that it has a seat.
type Waiter = (u64, oneshot::Sender<()>);

#[derive(Default)]
pub struct Level {
    limits: Limits,
    pub nominal: usize,
    pub executing: usize,
    /// Those that are not empty, by number.
    queues: BTreeMap<usize, VecDeque<Waiter>>,
    /// The queue whose turn is next.
    turn: usize,
}

/// The place of a request that had to wait.
pub struct Ticket {
    queue: usize,
    number: u64,
    pub seated: oneshot::Receiver<()>,
}

#[derive(Default)]
pub struct Seats {
    pub levels: BTreeMap<Arc<str>, Level>,
    tickets: u64,
}

impl Seats {
    /// Shares `total` among these levels. One that is gone still serves its queues, on borrowed seats.
    pub fn configure(&mut self, total: usize, levels: &[(Arc<str>, Limits)]) {
        self.levels.retain(|_, level| {
            level.nominal = 0;
            level.executing > 0
        });
        let shares: usize = levels.iter().map(|(_, limits)| limits.shares).sum();
        for (name, limits) in levels {
            let level = self.levels.entry(name.clone()).or_default();
            level.limits = *limits;
            level.nominal = total.saturating_mul(limits.shares).div_ceil(shares.max(1));
        }
        self.dispatch();
    }

    /// Seats a request, or queues it. Either is ended with [`Seats::leave`].
    pub fn enter(&mut self, level: &Arc<str>, flow: u64) -> Result<Option<Ticket>, Rejection> {
        let spare = self.spare();
        let level = self.levels.entry(level.clone()).or_default();
        if level.has_room(spare) {
            level.executing += 1;
            return Ok(None);
        }
        let lengths = hand(flow, &level.limits).into_iter();
        let lengths =
            lengths.map(|queue| (level.queues.get(&queue).map_or(0, VecDeque::len), queue));
        let (length, queue) = lengths.min().ok_or(Rejection::ConcurrencyLimit)?;
        if length >= level.limits.queue_length {
            return Err(Rejection::QueueFull);
        }
        self.tickets += 1;
        let (sender, seated) = oneshot::channel();
        level.queues.entry(queue).or_default().push_back((self.tickets, sender));
        Ok(Some(Ticket { queue, number: self.tickets, seated }))
    }

    pub fn leave(&mut self, level: &str, ticket: Option<&Ticket>) {
        let Some(level) = self.levels.get_mut(level) else { return };
        if ticket.and_then(|ticket| level.dequeue(ticket.queue, ticket.number)).is_none() {
            level.executing -= 1;
            self.dispatch();
        }
    }

    /// Seats that can be borrowed now.
    fn spare(&self) -> usize {
        let (mut offered, mut borrowed) = (0, 0);
        for Level { limits, nominal, executing, .. } in self.levels.values() {
            offered +=
                nominal.saturating_sub(*executing).min(nominal * limits.lendable_percent / 100);
            borrowed += executing.saturating_sub(*nominal);
        }
        offered.saturating_sub(borrowed)
    }

    /// Seats waiting requests, first those of the level that has borrowed least.
    fn dispatch(&mut self) {
        loop {
            let spare = self.spare();
            let ready = self
                .levels
                .values_mut()
                .filter(|level| !level.queues.is_empty() && level.has_room(spare));
            let next =
                ready.min_by_key(|level| (level.executing + 1).saturating_sub(level.nominal));
            if next.and_then(Level::seat_next).is_none() {
                return;
            }
        }
    }
}

impl Level {
    pub fn waiting(&self) -> usize {
        self.queues.values().map(VecDeque::len).sum()
    }

    /// As upstream, a level without seats still serves one request at a time.
    fn has_room(&self, spare: usize) -> bool {
        let may_borrow =
            |percent| self.executing - self.nominal < self.nominal.saturating_mul(percent) / 100;
        self.limits.is_exempt
            || self.executing < self.nominal.max(1)
            || spare > 0 && self.limits.borrowing_percent.is_none_or(may_borrow)
    }

    fn seat_next(&mut self) -> Option<Waiter> {
        let (&queue, waiters) =
            self.queues.range(self.turn..).next().or(self.queues.first_key_value())?;
        let number = waiters.front()?.0;
        self.turn = queue + 1;
        self.executing += 1;
        self.dequeue(queue, number)
    }

    fn dequeue(&mut self, queue: usize, number: u64) -> Option<Waiter> {
        let waiters = self.queues.get_mut(&queue)?;
        let waiter = waiters.remove(waiters.binary_search_by_key(&number, |waiter| waiter.0).ok()?);
        if waiters.is_empty() {
            self.queues.remove(&queue);
        }
        waiter
    }
}

/// The distinct queues of a flow: shuffle sharding.
fn hand(mut flow: u64, limits: &Limits) -> Vec<usize> {
    let mut hand = Vec::new();
    for _ in 0..limits.hand_size.min(limits.queues) {
        let mut queue = (flow % limits.queues as u64) as usize;
        flow /= limits.queues as u64;
        while hand.contains(&queue) {
            queue = (queue + 1) % limits.queues;
        }
        hand.push(queue);
    }
    hand
}

#[cfg(test)]
mod tests {
    use tokio::sync::oneshot::error::TryRecvError;

    use super::*;

    #[test]
    fn a_flood_fills_its_own_queues_and_delays_others_by_one_round() {
        let (mut seats, level) = (Seats::default(), Arc::<str>::from("a"));
        let limits =
            Limits { shares: 1, queues: 8, hand_size: 2, queue_length: 10, ..Limits::default() };
        seats.configure(1, &[(level.clone(), limits)]);
        let flood: Vec<_> = (0..21).map(|_| seats.enter(&level, 0).unwrap()).collect();
        assert_eq!(seats.enter(&level, 0).err(), Some(Rejection::QueueFull));
        let mut quiet = seats.enter(&level, 5).unwrap().unwrap();
        for request in &flood[..3] {
            assert_eq!(quiet.seated.try_recv(), Err(TryRecvError::Empty));
            seats.leave(&level, request.as_ref());
        }
        assert_eq!(quiet.seated.try_recv(), Err(TryRecvError::Closed));
        // Those that give up free no seat.
        flood[3..].iter().for_each(|request| seats.leave(&level, request.as_ref()));
        assert_eq!((seats.levels[&level].executing, seats.levels[&level].waiting()), (1, 0));
    }

    #[test]
    fn a_level_borrows_what_is_lent_and_the_lender_keeps_its_seats() {
        for (lendable_percent, borrowing_percent, seated) in
            [(0, None, 10), (50, None, 15), (50, Some(20), 12)]
        {
            let limits =
                Limits { shares: 3, lendable_percent, borrowing_percent, ..Limits::default() };
            let mut seats = Seats::default();
            seats.configure(20, &[("a".into(), limits), ("b".into(), limits)]);
            let mut fill =
                |level: &str| (0..30).filter(|_| seats.enter(&level.into(), 0).is_ok()).count();
            assert_eq!((fill("a"), fill("b")), (seated, 10));
        }
    }
}
