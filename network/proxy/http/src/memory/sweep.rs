//! The task that measures all holders, and ends those that are stalled or have to give way.

use std::collections::HashMap;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, LazyLock, Weak};
use std::time::{Duration, Instant};

use http_server::LogLimit;
use tokio::time::{sleep, timeout};

use super::holder::{Holder, Sockets};
use super::ledger::Ledger;
use super::policy::{Candidate, Situation, victims};
use super::socket::{Gauge, Side};
use super::surplus::{Surplus, resident_bytes};

/// Time for which a client may read nothing of a response, as nginx's `send_timeout`.
const READ_TIMEOUT: Duration = Duration::from_secs(60);
/// The same for a WebSocket or a relay, as nginx's `proxy_timeout` for streams.
const TUNNEL_READ_TIMEOUT: Duration = Duration::from_secs(600);
const PERIOD: Duration = Duration::from_secs(1);
/// The least pause between sweeps, when newcomers or traffic ask for early ones.
const MIN_PAUSE: Duration = Duration::from_millis(10);
/// Time for which newcomers wait before quiet and progressing holders give way too.
const JAM_TIMEOUT: Duration = Duration::from_secs(2);
/// Time for an ended holder to free its memory.
const LEAVE_TIMEOUT: Duration = Duration::from_secs(1);

static LOG_LIMIT: LazyLock<LogLimit> = LazyLock::new(LogLimit::default);

/// Ends with the last connection, so that an idle proxy has no timer.
pub(super) async fn run(ledger: Arc<Ledger>) {
    let mut sweeper = Sweeper::new(ledger.clone());
    ledger.refresh_limit();
    let mut refreshed = Instant::now();
    loop {
        let _ = timeout(PERIOD, ledger.sweep_wanted.notified()).await; // Either is a reason to sweep.
        let now = Instant::now();
        if now - refreshed >= PERIOD {
            ledger.refresh_limit();
            refreshed = now;
        }
        sweeper.sweep(now);
        let is_finished = sweeper.finish_if_empty();
        ledger.swept.notify_waiters();
        if is_finished {
            return;
        }
        // Sweeps take at most a quarter of a processor.
        sleep((now.elapsed() * 3).clamp(MIN_PAUSE, PERIOD)).await;
    }
}

impl Ledger {
    /// Sweeps as if it were `now`, so that a test need not wait for a timeout.
    pub fn sweep_at(self: &Arc<Self>, now: Instant) {
        let mut sweeper = Sweeper::new(self.clone());
        sweeper.sweep(now);
        self.recount(&mut sweeper.unowned, 0);
    }
}

struct Sweeper {
    ledger: Arc<Ledger>,
    /// The counted bytes of sockets without a holder.
    unowned: usize,
    /// The times between which newcomers have waited with hardly a break.
    jam: Option<std::ops::Range<Instant>>,
    surplus: Surplus,
}

impl Sweeper {
    fn new(ledger: Arc<Ledger>) -> Self {
        Self { ledger, unowned: 0, jam: None, surplus: Surplus::default() }
    }

    fn sweep(&mut self, now: Instant) {
        self.ledger.traffic.store(0, Relaxed);
        let entries = self.ledger.entries();
        let all: Vec<_> = entries.holders.values().filter_map(Weak::upgrade).collect();
        let gauges: Vec<_> = entries.gauges.values().filter_map(Weak::upgrade).collect();
        drop(entries);
        let sockets = read_by_owner(&gauges);
        let sockets_of = |owner: Option<u64>| sockets.get(&owner).copied().unwrap_or_default();
        self.ledger.recount(&mut self.unowned, sockets_of(None).bytes);

        let mut holders = Vec::new();
        let mut candidates = Vec::new();
        for holder in &all {
            let connection = holder.parent.as_ref().unwrap_or(holder);
            let found = holder.measure(
                sockets_of(Some(holder.id)),
                sockets_of(Some(connection.id)).client,
                now,
            );
            if self.stays(holder, now - found.progress.last_read, now) {
                holders.push(holder);
                candidates.push(found);
            }
        }
        self.charge_surplus(&holders, &mut candidates);
        // A sweep can also meet a listener that is just passing, which is no reason to hold back another.
        let newcomers = if self.ledger.is_tight() {
            bytes_of_newcomers(&holders, &candidates, now)
        } else {
            HashMap::new()
        };
        self.ledger.entries().shares.settle(&newcomers, self.ledger.levels());
        let is_jammed = self.is_jammed(now);
        let situation = Situation {
            levels: self.ledger.levels(),
            unowned: self.unowned,
            descriptor_cost: self.ledger.descriptor_cost(),
            is_jammed,
            now,
        };
        for index in victims(&candidates, &situation) {
            self.displace(holders[index], now);
        }
        for gauge in gauges.iter().filter(|gauge| gauge.side == Side::Endpoint) {
            gauge.follow_owner();
        }
    }

    fn charge_surplus(&mut self, holders: &[&Arc<Holder>], candidates: &mut [Candidate]) {
        let Some(resident) = resident_bytes() else { return };
        let unread: Vec<_> = (0..holders.len())
            .filter(|&index| holders[index].state().has_unread_upload())
            .collect();
        let share = self.surplus.share(resident.saturating_sub(self.ledger.used()), unread.len());
        for index in unread {
            candidates[index].bytes += share;
        }
    }

    /// Applies the timeouts. False if the holder's memory is about to be freed.
    fn stays(&self, holder: &Holder, unread: Duration, now: Instant) -> bool {
        let state = holder.state();
        let allowed = if state.is_tunnel { TUNNEL_READ_TIMEOUT } else { READ_TIMEOUT };
        let ended_at = state.ended_at;
        let has_unsent = state.unsent > 0;
        drop(state);
        let connection = holder.parent.as_deref().unwrap_or(holder);
        if connection.is_ended() {
            holder.end(now);
            return false;
        }
        if let Some(ended_at) = ended_at {
            // HTTP/2 cannot drop the last piece of a response, or any piece while its socket is full.
            let is_stuck = has_unsent && now - ended_at >= LEAVE_TIMEOUT;
            if is_stuck && connection.state().requests == 0 {
                connection.end(now);
            }
            return is_stuck;
        }
        if unread < allowed {
            return true;
        }
        holder.end(now);
        self.ledger.stalled.fetch_add(1, Relaxed);
        if let Some(suppressed) = LOG_LIMIT.allows("stalled") {
            let client = holder.client();
            tracing::info!(
                suppressed,
                "ending a response to {client}, which has read nothing for {allowed:?}"
            );
        }
        false
    }

    fn displace(&self, holder: &Holder, now: Instant) {
        match &holder.parent {
            Some(connection) if holder.is_ended() => connection.end(now),
            _ => holder.end(now),
        }
        self.ledger.displaced.fetch_add(1, Relaxed);
        if let Some(suppressed) = LOG_LIMIT.allows("displaced") {
            let client = holder.client();
            let limit = self.ledger.levels().limit >> 20;
            tracing::warn!(
                suppressed,
                "ending a connection or request of {client} to make room: the proxy is near its {limit} MiB or its \
                 limit of open files; raise the node's limits if this is ordinary load"
            );
        }
    }

    fn is_jammed(&mut self, now: Instant) -> bool {
        self.jam.take_if(|jam| now - jam.end >= PERIOD);
        if !self.ledger.has_queue() {
            return false;
        }
        let jam = self.jam.get_or_insert(now..now);
        jam.end = now;
        now - jam.start >= JAM_TIMEOUT
    }

    fn finish_if_empty(&mut self) -> bool {
        let mut entries = self.ledger.entries();
        let is_empty = entries.holders.is_empty() && entries.gauges.is_empty();
        if is_empty {
            entries.has_sweeper = false;
            // No further sweep would release an entrance.
            entries.shares.settle(&HashMap::new(), self.ledger.levels());
            self.ledger.recount(&mut self.unowned, 0);
        }
        is_empty
    }
}

/// By entrance.
fn bytes_of_newcomers(
    holders: &[&Arc<Holder>],
    candidates: &[Candidate],
    now: Instant,
) -> HashMap<u64, usize> {
    let mut by_entrance = HashMap::new();
    for (holder, found) in holders.iter().zip(candidates) {
        let connection = holder.parent.as_ref().unwrap_or(holder);
        if let Some(entrance) = connection.arrival.get().and_then(|arrival| arrival.entrance(now)) {
            *by_entrance.entry(entrance).or_default() += found.bytes;
        }
    }
    by_entrance
}

fn read_by_owner(gauges: &[Arc<Gauge>]) -> HashMap<Option<u64>, Sockets> {
    let mut by_owner = HashMap::<Option<u64>, Sockets>::with_capacity(gauges.len());
    for gauge in gauges {
        let Some(reading) = gauge.read() else { continue };
        let sockets = by_owner.entry(gauge.owner_id()).or_default();
        sockets.count += 1;
        sockets.bytes += reading.bytes;
        match gauge.side {
            Side::Client => sockets.client = Some(reading),
            Side::Endpoint => sockets.is_endpoint_blocked |= reading.is_blocked,
        }
    }
    by_owner
}
