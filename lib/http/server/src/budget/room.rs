//! Admission of connections, and the closing of silent ones in favour of those that wait.

use std::collections::BTreeMap;
use std::io;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, LazyLock, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use rustix::process::{Resource, getrlimit};
use tokio::net::TcpStream;
use tokio::sync::{Notify, oneshot};
use tokio::time::{Instant, timeout};

use super::ledger::{Ledger, Purpose};
use super::tenants::Tenants;
use crate::log_limit::LogLimit;

/// Stands in for a limit of open files that is higher, or absent.
const MAX_FILES: usize = 1 << 20;
/// Silence that is never held against a connection, so that newcomers do not end each other's handshakes.
const GRACE: Duration = Duration::from_secs(1);
/// Interval at which a waiting client looks for connections whose grace has ended.
const RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// Made at its first use, which is after `main` has raised the limit.
static PROCESS: LazyLock<Arc<Budget>> = LazyLock::new(|| {
    let files = getrlimit(Resource::Nofile).current.and_then(|files| usize::try_from(files).ok());
    Budget::new(files.unwrap_or(MAX_FILES).min(MAX_FILES))
});

struct Budget {
    state: Mutex<State>,
    released: Notify,
    log_limit: LogLimit,
}

struct State {
    ledger: Ledger,
    tenants: Tenants,
    /// By number, so the oldest is first.
    silent: BTreeMap<u64, Silent>,
    next_number: u64,
}

/// A connection that may be closed.
struct Silent {
    account: Arc<Account>,
    tenant: Option<Arc<str>>,
    since: Instant,
    /// Dropping it closes the connection.
    _keep: oneshot::Sender<()>,
}

struct Account {
    purpose: Purpose,
    /// Descriptors of one connection.
    descriptors: usize,
    limit: usize,
    /// Connections. Changed only under the budget's lock.
    open: AtomicUsize,
}

impl Budget {
    fn new(files: usize) -> Arc<Self> {
        let state = State {
            ledger: Ledger::new(files),
            tenants: Tenants::default(),
            silent: BTreeMap::new(),
            next_number: 0,
        };
        let (released, log_limit) = (Notify::new(), LogLimit::default());
        Arc::new(Self { state: Mutex::new(state), released, log_limit })
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    fn free(&self, room: &Room) -> usize {
        let account = &room.account;
        let free = self.ledger.free(account.purpose);
        let allowed = room.tenant.as_ref().map_or(free, |own| self.tenants.allowance(own, free));
        (allowed / account.descriptors).min(account.limit - account.open.load(Relaxed))
    }

    /// True if `room` would have descriptors, were it not for its tenant's share.
    fn is_past_share(&self, room: &Room) -> bool {
        let (free, needed) = (self.ledger.free(room.account.purpose), room.account.descriptors);
        let own = room.tenant.as_ref();
        free >= needed && own.is_some_and(|own| self.tenants.allowance(own, free) < needed)
    }

    /// The connection that has been silent the longest, among those whose end is of use to `room`. A tenant that has
    /// its share closes none of another.
    fn victim(&self, room: &Room) -> Option<u64> {
        let account = &room.account;
        let is_past_share = self.is_past_share(room);
        let is_spared =
            |other: &Silent| is_past_share && other.tenant.is_some() && other.tenant != room.tenant;
        let is_full = account.open.load(Relaxed) == account.limit;
        let (now, free) = (Instant::now(), self.ledger.free(account.purpose));
        let helps = |other: &Arc<Account>| {
            if is_full {
                return Arc::ptr_eq(other, account);
            }
            self.ledger.without(other.purpose, other.descriptors).free(account.purpose) > free
        };
        let mut due = self.silent.iter().take_while(|(_, silent)| now - silent.since >= GRACE);
        due.find(|(_, silent)| !is_spared(silent) && helps(&silent.account))
            .map(|(number, _)| *number)
    }

    /// Closes silent connections that together hold what one connection of `room` needs.
    fn evict_for(&mut self, room: &Room) {
        let mut freed = 0;
        while freed < room.account.descriptors
            && let Some(number) = self.victim(room)
            && let Some(silent) = self.silent.remove(&number)
        {
            freed += silent.account.descriptors;
        }
    }
}

/// A listener's access to the budget of the process. Clones count together.
#[derive(Clone)]
pub struct Room {
    budget: Arc<Budget>,
    account: Arc<Account>,
    tenant: Option<Arc<str>>,
}

impl Room {
    /// For at most `limit` connections, each of which holds so many `descriptors`.
    pub fn new(purpose: Purpose, descriptors: usize, limit: usize) -> Self {
        Self::within(&PROCESS, purpose, descriptors, limit)
    }

    fn within(budget: &Arc<Budget>, purpose: Purpose, descriptors: usize, limit: usize) -> Self {
        let (descriptors, open) = (descriptors.max(1), AtomicUsize::new(0));
        let account = Arc::new(Account { purpose, descriptors, limit, open });
        Self { budget: Arc::clone(budget), account, tenant: None }
    }

    /// The same room, whose slots also count toward the share of `tenant` in the whole process.
    pub fn for_tenant(&self, tenant: Arc<str>) -> Self {
        Self { tenant: Some(tenant), ..self.clone() }
    }

    pub fn tenant(&self) -> Option<&Arc<str>> {
        self.tenant.as_ref()
    }

    /// Descriptors that `purpose` may hold while the process has no other connections.
    pub fn most_descriptors(purpose: Purpose) -> usize {
        PROCESS.lock().ledger.most(purpose)
    }

    /// Connections that fit while the process has no others.
    pub(crate) fn possible(&self) -> usize {
        let most = self.budget.lock().ledger.most(self.account.purpose);
        self.account.limit.min(most / self.account.descriptors)
    }

    /// Further connections that fit now.
    pub(crate) fn free(&self) -> usize {
        self.budget.lock().free(self)
    }

    /// A slot if one is free. If not, silent connections are closed, so that a later call may succeed.
    pub fn try_take(&self) -> Option<Slot> {
        let (mut state, account) = (self.budget.lock(), &self.account);
        if state.free(self) > 0 {
            state.ledger = state.ledger.with(account.purpose, account.descriptors);
            if let Some(tenant) = &self.tenant {
                state.tenants.add(tenant, account.descriptors);
            }
            account.open.fetch_add(1, Relaxed);
            return Some(Slot(self.clone()));
        }
        state.evict_for(self);
        drop(state);
        self.log_refusal();
        None
    }

    /// Waits for a slot. Cancel safe.
    pub async fn take(&self) -> Slot {
        loop {
            let released = self.budget.released.notified();
            if let Some(slot) = self.try_take() {
                return slot;
            }
            let _ = timeout(RETRY_INTERVAL, released).await;
        }
    }

    fn log_refusal(&self) {
        let (purpose, open) = (self.account.purpose.name(), self.account.open.load(Relaxed));
        if self.budget.log_limit.allows(purpose).is_none() {
            return;
        }
        if open == self.account.limit {
            tracing::warn!("a listener for {purpose} has reached its limit of {open} connections");
        } else {
            let tenant = self.tenant.as_ref().map(|name| format!(" ({name})")).unwrap_or_default();
            tracing::warn!(
                "no file descriptors are left for {purpose}{tenant}; raise the hard limit of open files (`ulimit -Hn`)"
            );
        }
    }
}

/// The descriptors of one connection, until it is dropped.
pub struct Slot(Room);

impl Slot {
    /// Waits for the connection to say something. `None` if it has to be closed for another.
    pub async fn while_silent<T>(&self, speech: impl Future<Output = T>) -> Option<T> {
        let (keep, evicted) = oneshot::channel();
        let _listed = self.list(keep);
        tokio::select! {
            biased;
            said = speech => Some(said),
            _ = evicted => None,
        }
    }

    /// Copies in both directions. The connection is silent until either side has sent a byte.
    pub async fn relay(&self, client: &mut TcpStream, server: &mut TcpStream) -> io::Result<()> {
        if self.while_silent(relay::first_byte(client, server)).await.transpose()?.is_some() {
            relay::relay(client, server).await?;
        }
        Ok(())
    }

    fn list(&self, keep: oneshot::Sender<()>) -> Listed<'_> {
        let Room { budget, account, tenant } = &self.0;
        let mut state = budget.lock();
        let number = state.next_number;
        state.next_number += 1;
        let silent = Silent {
            account: Arc::clone(account),
            tenant: tenant.clone(),
            since: Instant::now(),
            _keep: keep,
        };
        state.silent.insert(number, silent);
        Listed { budget, number }
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        let Room { budget, account, tenant } = &self.0;
        let mut state = budget.lock();
        state.ledger = state.ledger.without(account.purpose, account.descriptors);
        if let Some(tenant) = tenant {
            state.tenants.remove(tenant, account.descriptors);
        }
        account.open.fetch_sub(1, Relaxed);
        drop(state);
        budget.released.notify_waiters();
    }
}

/// An entry among the silent connections, until it is dropped.
struct Listed<'a> {
    budget: &'a Budget,
    number: u64,
}

impl Drop for Listed<'_> {
    fn drop(&mut self) {
        self.budget.lock().silent.remove(&self.number);
    }
}

#[cfg(test)]
mod tests {
    use std::future::pending;

    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;
    use tokio::task::JoinHandle;

    use super::*;

    /// Of paused time.
    const LONG: Duration = Duration::from_secs(60);

    fn fill(room: &Room) -> Vec<Slot> {
        std::iter::from_fn(|| room.try_take()).collect()
    }

    /// The task ends when its connection is closed.
    async fn silent(room: &Room) -> JoinHandle<Option<()>> {
        let slot = room.take().await;
        let task = tokio::spawn(async move { slot.while_silent(pending::<()>()).await });
        tokio::task::yield_now().await;
        task
    }

    #[tokio::test(start_paused = true)]
    async fn the_oldest_silent_connections_whose_end_helps_make_room() {
        let budget = Budget::new(1024);
        let room = |purpose, descriptors| Room::within(&budget, purpose, descriptors, usize::MAX);
        let (api, services) = (room(Purpose::Api, 1), room(Purpose::Services, 2));
        let within_its_share = silent(&room(Purpose::Peers, 1)).await;
        let held = [within_its_share, silent(&api).await, silent(&api).await, silent(&api).await];
        let speaking = (fill(&api), fill(&services));
        assert_eq!((speaking.0.len(), speaking.1.len()), (397, 20));
        tokio::time::advance(GRACE / 2).await;
        assert!(services.try_take().is_none());
        assert_eq!(budget.lock().silent.len(), 4, "all are within their grace");
        let _slot = timeout(LONG, services.take()).await.expect("room is made");
        assert_eq!(held.each_ref().map(JoinHandle::is_finished), [false, true, true, false]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_busy_tenant_leaves_room_and_closes_only_its_own_silent_connections() {
        let budget = Budget::new(1024);
        let room = |tenant: &str| {
            Room::within(&budget, Purpose::Services, 2, usize::MAX).for_tenant(tenant.into())
        };
        let held = [silent(&room("calm")).await, silent(&room("busy")).await];
        let crowd = fill(&room("busy"));
        assert_eq!(crowd.len(), 121, "seven eighths of 139 connections, less the silent one");
        let _slot = timeout(LONG, room("busy").take()).await.expect("room is made");
        assert!(timeout(LONG, room("busy").take()).await.is_err(), "at any of its ports");
        assert_eq!(held.each_ref().map(JoinHandle::is_finished), [false, true]);
        let second_crowd = fill(&room("calm"));
        assert_eq!(second_crowd.len(), 15);
        assert!(room("third").try_take().is_some());
        drop((crowd, second_crowd));
        assert_eq!(fill(&room("busy")).len(), 121);
    }

    #[tokio::test(start_paused = true)]
    async fn connections_that_have_spoken_stay() {
        let budget = Budget::new(1024);
        let [small, other] = [1, 9].map(|limit| Room::within(&budget, Purpose::Api, 1, limit));
        let (bystander, slot) = (silent(&other).await, small.take().await);
        assert_eq!(slot.while_silent(async { "a request" }).await, Some("a request"));
        assert!(timeout(LONG, small.take()).await.is_err());
        assert!(!bystander.is_finished());
        assert_eq!(budget.lock().silent.len(), 1);
        drop(slot);
        assert!(small.try_take().is_some());
    }

    #[tokio::test]
    async fn a_relayed_connection_is_silent_until_either_side_speaks() {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port is free");
        let pair = async || {
            let address = listener.local_addr().expect("an address");
            let far = TcpStream::connect(address).await.expect("connected");
            (far, listener.accept().await.expect("accepted").0)
        };
        let room = Room::within(&Budget::new(1024), Purpose::Services, 2, 3);
        let mut ends = Vec::new();
        for _ in 0..3 {
            let ((client, mut front), (server, mut back)) = (pair().await, pair().await);
            let slot = room.take().await;
            tokio::spawn(async move { slot.relay(&mut front, &mut back).await });
            ends.push([client, server]);
        }
        let mut passes = async |connection: usize, from: usize| {
            ends[connection][from].write_u8(7).await.expect("sent");
            assert_eq!(ends[connection][1 - from].read_u8().await.expect("relayed"), 7);
        };
        passes(0, 0).await;
        passes(1, 1).await;
        let _slot = room.take().await;
        passes(0, 1).await;
        passes(1, 0).await;
        ends[2][0].read_u8().await.expect_err("the silent one is closed");
    }
}
