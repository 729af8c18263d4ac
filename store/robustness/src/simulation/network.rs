//! Simulated network with delays, losses, duplicates, reordering, and partitions between any two
//! members, in one or both directions.
//!
//! A message is a closure that runs at its destination. Single messages may overtake each other.
//! Messages of a stream keep their order, as on a connection; losing one breaks the stream, which
//! its two ends notice later, at different times, or never. An unanswered message may have arrived
//! or not.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet, BinaryHeap};
use std::sync::atomic::{AtomicBool, Ordering as Atomic};
use std::sync::{Arc, Mutex, MutexGuard};

use futures::future::BoxFuture;
use store::Embedded;
use store::simulation::PeerHandler;
use tokio::sync::mpsc;

use super::random::Random;
use super::slow_link::SlowLink;

/// Simulated time, in nanoseconds since the run began.
pub type Nanos = u64;

pub const MILLI: Nanos = 1_000_000;

/// Greatest time until a sender notices a lost message.
const LONGEST_LOSS_DELAY: Nanos = 4_000 * MILLI;
/// Retransmission interval of messages on a partitioned stream.
const RETRANSMIT_INTERVAL: Nanos = 150 * MILLI;

/// Work that a message triggers at a member.
pub type Job = Box<dyn FnOnce(Executor) -> BoxFuture<'static, ()> + Send>;

/// The member that executes a job.
#[derive(Clone)]
pub struct Executor {
    pub store: Arc<Embedded>,
    pub handler: PeerHandler,
}

/// The job queue of a running member.
#[derive(Clone)]
pub struct Port {
    pub jobs: mpsc::UnboundedSender<Job>,
    /// Cleared when the member's machine has stopped: then it sends nothing more.
    pub alive: Arc<AtomicBool>,
}

/// Delivery result of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Arrival {
    There,
    Lost,
}

/// Delays and faults of the network.
#[derive(Clone, Copy, Debug, Default)]
pub struct Conditions {
    /// Greatest regular delay; the smallest is a fifth of it.
    pub delay: Nanos,
    /// Probability that a message takes up to `spike` longer.
    pub spikes: f64,
    pub spike: Nanos,
    /// Probability that a message is lost.
    pub losses: f64,
    /// Probability that a message is delivered again.
    pub repeats: f64,
}

/// The network. Clones share it.
#[derive(Clone)]
pub struct SimulatedNetwork(Arc<Mutex<Inner>>);

struct Inner {
    now: Nanos,
    sequence: u64,
    random: Random,
    conditions: Conditions,
    flights: BinaryHeap<Flight>,
    ports: BTreeMap<String, Port>,
    /// From, to.
    cuts: BTreeSet<(String, String)>,
    /// A member that nothing reaches, and until when.
    outage: Option<(String, Nanos)>,
    /// By the member that they lead to.
    slow_links: BTreeMap<String, SlowLink>,
    delivered: u64,
}

struct Flight {
    due: Nanos,
    sequence: u64,
    from: String,
    to: String,
    /// Retransmitted during a partition instead of being lost.
    held: bool,
    message_lost: bool,
    land: Box<dyn FnOnce(Arrival) + Send>,
}

impl PartialEq for Flight {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other) == Ordering::Equal
    }
}

impl Eq for Flight {}

impl PartialOrd for Flight {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for Flight {
    /// Reversed, because the heap returns the greatest first.
    fn cmp(&self, other: &Self) -> Ordering {
        (other.due, other.sequence).cmp(&(self.due, self.sequence))
    }
}

/// Keeps a stream's messages in order, in one direction.
#[derive(Clone, Debug, Default)]
pub struct StreamOrder(Arc<Mutex<StreamOrderState>>);

#[derive(Debug, Default)]
struct StreamOrderState {
    last_due: Nanos,
    broken: bool,
}

impl StreamOrder {
    fn lock(&self) -> MutexGuard<'_, StreamOrderState> {
        self.0.lock().expect("no code panics while it holds the order")
    }
}

impl SimulatedNetwork {
    pub fn new(random: Random) -> Self {
        Self(Arc::new(Mutex::new(Inner {
            now: 0,
            sequence: 0,
            random,
            conditions: Conditions { delay: MILLI, ..Conditions::default() },
            flights: BinaryHeap::new(),
            ports: BTreeMap::new(),
            cuts: BTreeSet::new(),
            outage: None,
            slow_links: BTreeMap::new(),
            delivered: 0,
        })))
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.0.lock().expect("no code panics while it holds the network")
    }

    pub fn set_conditions(&self, conditions: Conditions) {
        self.lock().conditions = conditions;
    }

    /// Ends all faults; regular delays remain.
    pub fn end_faults(&self) {
        let mut inner = self.lock();
        let delay = inner.conditions.delay;
        inner.conditions = Conditions { delay, ..Conditions::default() };
        inner.outage = None;
        inner.slow_links.clear();
    }

    /// Registers a member at `url`.
    pub fn register(&self, url: &str, port: Port) {
        self.lock().ports.insert(url.to_owned(), port);
    }

    pub fn unregister(&self, url: &str) {
        self.lock().ports.remove(url);
    }

    /// Blocks messages from `from` to `to`.
    pub fn cut(&self, from: &str, to: &str) {
        self.lock().cuts.insert((from.to_owned(), to.to_owned()));
    }

    /// Blocks all messages to `to` until that time, also if partitions heal.
    pub fn block_until(&self, to: &str, until: Nanos) {
        self.lock().outage = Some((to.to_owned(), until));
    }

    /// Puts the member at `to` behind a slow link.
    pub fn slow_down(&self, to: &str, link: SlowLink) {
        self.lock().slow_links.insert(to.to_owned(), link);
    }

    /// Bytes that were sent into the slow link to `to`.
    pub fn sent_slowly(&self, to: &str) -> u64 {
        self.lock().slow_links.get(to).map_or(0, SlowLink::sent)
    }

    pub fn heal_all(&self) {
        self.lock().cuts.clear();
    }

    pub fn cuts(&self) -> usize {
        self.lock().cuts.len()
    }

    /// Number of delivered messages.
    pub fn delivered(&self) -> u64 {
        self.lock().delivered
    }

    /// Runs a job at the member at `to`. Returns it if there is no such member.
    pub fn run_at(&self, to: &str, job: Job) -> Result<(), Job> {
        let port = self.lock().ports.get(to).cloned();
        match port.filter(|port| port.alive.load(Atomic::SeqCst)) {
            Some(port) => port.jobs.send(job).map_err(|refused| refused.0),
            None => Err(job),
        }
    }

    /// True if `to` is reachable from `from`, but no member runs there.
    pub fn refuses(&self, from: &str, to: &str) -> bool {
        let inner = self.lock();
        let cut = |from: &str, to: &str| inner.cuts.contains(&(from.to_owned(), to.to_owned()));
        !cut(from, to) && !cut(to, from) && !inner.ports.contains_key(to)
    }

    /// Sends one message.
    pub fn send(&self, from: &str, to: &str, land: impl FnOnce(Arrival) + Send + 'static) {
        self.lock().launch(from, to, 0, None, Box::new(land));
    }

    /// Sends one message of a stream, after those before it.
    pub fn send_on(
        &self,
        order: &StreamOrder,
        from: &str,
        to: &str,
        land: impl FnOnce(Arrival) + Send + 'static,
    ) {
        self.lock().launch(from, to, 0, Some(order), Box::new(land));
    }

    /// Like [`Self::send_on`], for a message with `bytes` of entries or of a snapshot.
    pub fn transfer(
        &self,
        order: &StreamOrder,
        from: &str,
        to: &str,
        bytes: usize,
        land: impl FnOnce(Arrival) + Send + 'static,
    ) {
        let mut inner = self.lock();
        let now = inner.now;
        let wait = inner.slow_links.get_mut(to).map_or(0, |link| link.enqueue(now, bytes as u64));
        inner.launch(from, to, wait, Some(order), Box::new(land));
    }

    /// Runs `land` at `at` after a delay.
    pub fn later(&self, at: &str, land: impl FnOnce() + Send + 'static) {
        let mut inner = self.lock();
        let wait = inner.loss_delay();
        inner.launch(at, at, wait, None, Box::new(|_| land()));
    }

    /// Delivers the same message again later, with the configured probability.
    pub fn duplicate(&self, from: &str, to: &str, land: impl FnOnce() + Send + 'static) {
        let mut inner = self.lock();
        let repeats = inner.conditions.repeats;
        if inner.random.happens(repeats) {
            let wait = inner.loss_delay();
            let land = |arrival| {
                if arrival == Arrival::There {
                    land()
                }
            };
            inner.launch(from, to, wait, None, Box::new(land));
        }
    }

    /// A random time until a lost message is noticed.
    pub fn loss_delay(&self) -> Nanos {
        self.lock().loss_delay()
    }

    /// Delivers all messages that are due by `now`.
    pub fn deliver(&self, now: Nanos) {
        self.lock().now = now;
        loop {
            let (flight, arrival) = {
                let mut inner = self.lock();
                let Some(flight) = inner.take_due() else { return };
                inner.delivered += 1;
                let arrival = if flight.message_lost || inner.is_cut(&flight) {
                    Arrival::Lost
                } else {
                    Arrival::There
                };
                (flight, arrival)
            };
            (flight.land)(arrival);
        }
    }
}

impl Inner {
    fn loss_delay(&mut self) -> Nanos {
        self.random.magnitude(MILLI..LONGEST_LOSS_DELAY)
    }

    fn is_cut(&self, flight: &Flight) -> bool {
        let is_blocked =
            self.outage.as_ref().is_some_and(|(to, until)| self.now < *until && *to == flight.to);
        let is_parted = self.cuts.iter().any(|(from, to)| *from == flight.from && *to == flight.to);
        flight.from != flight.to && (is_blocked || is_parted)
    }

    fn launch(
        &mut self,
        from: &str,
        to: &str,
        wait: Nanos,
        order: Option<&StreamOrder>,
        land: Box<dyn FnOnce(Arrival) + Send>,
    ) {
        let gone = |port: &Port| !port.alive.load(Atomic::SeqCst);
        if self.ports.get(from).is_some_and(gone) {
            return; // A stopped machine sends nothing.
        }
        let conditions = self.conditions;
        let delay = conditions.delay.max(5);
        let mut due = self.now + wait + self.random.within(delay / 5..delay + 1);
        if self.random.happens(conditions.spikes) {
            due += self.random.within(0..conditions.spike.max(1));
        }
        let mut message_lost = from != to && self.random.happens(conditions.losses);
        let mut held = false;
        if let Some(order) = order {
            let mut order = order.lock();
            due = due.max(order.last_due + 1);
            order.last_due = due;
            order.broken |= message_lost;
            message_lost = order.broken;
            held = self.random.happens(0.5);
        }
        self.sequence += 1;
        let sequence = self.sequence;
        let (from, to) = (from.to_owned(), to.to_owned());
        self.flights.push(Flight { due, sequence, from, to, held, message_lost, land });
    }

    fn take_due(&mut self) -> Option<Flight> {
        loop {
            if self.flights.peek().is_none_or(|flight| flight.due > self.now) {
                return None;
            }
            let mut flight = self.flights.pop()?;
            if flight.held && !flight.message_lost && self.is_cut(&flight) {
                // All held messages of a stream wait equally long, so their order is kept.
                flight.due = self.now + RETRANSMIT_INTERVAL;
                self.flights.push(flight);
                continue;
            }
            return Some(flight);
        }
    }
}
