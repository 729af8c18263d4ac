//! Listening sockets that pass from a process to its successor, and the two signals of that passage.
//!
//! Both processes serve the same sockets for a moment, so no client is refused and no queue is lost.

use std::collections::{BTreeMap, HashMap};
use std::os::fd::OwnedFd;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

use base::order::CollectOrdered;
use tokio_util::sync::CancellationToken;

/// Sockets by the names that their users give them.
pub type Sockets = BTreeMap<String, Arc<OwnedFd>>;

/// One component's share in a handover. The default has neither predecessor nor successor.
#[derive(Clone, Default)]
pub struct Handover {
    /// Weak, so that a socket closes with its user.
    open: Arc<Mutex<HashMap<String, Weak<OwnedFd>>>>,
    /// Cancelled by the component once it serves from complete state.
    pub serving: CancellationToken,
    /// Cancelled once a successor serves. The component then takes no new work, finishes the rest and returns.
    pub retired: CancellationToken,
}

impl Handover {
    /// The share of a further component of the same process.
    pub fn beside(&self) -> Self {
        Self { serving: CancellationToken::new(), ..self.clone() }
    }

    /// Offers a socket to this process and to successors, for as long as somebody holds it.
    pub fn offer(&self, name: &str, socket: &Arc<OwnedFd>) {
        let mut open = self.open();
        open.retain(|_, socket| socket.strong_count() > 0);
        open.insert(name.to_owned(), Arc::downgrade(socket));
    }

    pub fn find(&self, name: &str) -> Option<Arc<OwnedFd>> {
        self.open().get(name)?.upgrade()
    }

    pub fn sockets(&self) -> Sockets {
        let open = self.open();
        open.iter()
            .filter_map(|(name, socket)| Some((name.clone(), socket.upgrade()?)))
            .collect_map()
    }

    fn open(&self) -> MutexGuard<'_, HashMap<String, Weak<OwnedFd>>> {
        self.open.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
