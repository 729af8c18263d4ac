//! The sessions of a node. One that a new configuration has too is not interrupted.

use std::collections::{BTreeMap, HashMap};
use std::net::{IpAddr, Ipv4Addr};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use base::task::catch_panic;
use network::overlay::Underlay;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Notify, mpsc, watch};
use tokio::time::Instant;
use tokio_util::task::AbortOnDropHandle;

use super::learned::Learned;
use super::rib::Rib;
use super::session::Session;
use super::topology::{Neighbour, Relation, neighbours};
use super::transport::Local;
use crate::Error;
use crate::net_conf::Backend;
use crate::plan::{Plan, View};

/// Time for new neighbours to send their routes. Meanwhile those in the kernel stay.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(30);
/// Pause after a failed `accept`, which is for want of file descriptors.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// Sessions that wait for their neighbour to connect, by its address.
type Callers = HashMap<IpAddr, mpsc::Sender<TcpStream>>;

pub struct Speaker {
    password_file: Option<PathBuf>,
    changed: Arc<Notify>,
    local: Option<Local>,
    running: BTreeMap<Ipv4Addr, Running>,
    listener: Option<AbortOnDropHandle<()>>,
    callers: watch::Sender<Callers>,
    rib: watch::Sender<Rib>,
}

struct Running {
    neighbour: Neighbour,
    learned: watch::Receiver<Learned>,
    deadline: Instant,
    _task: AbortOnDropHandle<()>,
}

impl Speaker {
    /// `changed` is notified when a session or its routes have changed.
    pub fn new(password_file: Option<PathBuf>, changed: Arc<Notify>) -> Self {
        let (local, running, listener, callers, rib) = Default::default();
        Self { password_file, changed, local, running, listener, callers, rib }
    }

    /// Starts and ends sessions, and returns the routes that they have learned so far.
    pub async fn apply(
        &mut self,
        view: &View,
        underlay: &Underlay,
        problems: &mut Vec<String>,
    ) -> Result<Plan, Error> {
        let (Backend::Bgp { asn } | Backend::Calico { asn }) = view.conf.backend else {
            self.reset(None).await;
            return Ok(Plan::default());
        };
        let local = Local::new(asn, underlay.address, self.password_file.as_deref());
        let local = local.map_err(Error::Password)?;
        if self.local.as_ref() != Some(&local) {
            self.reset(Some(local.clone())).await;
        }
        self.meet(&local, neighbours(view, underlay, asn, problems));
        let plan = self.decide(view, underlay, problems);
        if self.listener.as_ref().is_none_or(|task| task.is_finished())
            && !self.callers.borrow().is_empty()
        {
            let accept = accept(local.listen().map_err(Error::Listen)?, self.callers.subscribe());
            self.listener = Some(AbortOnDropHandle::new(base::task::spawn(accept)));
        }
        Ok(plan)
    }

    /// Returns when the port is free.
    async fn reset(&mut self, local: Option<Local>) {
        let listener = self.listener.take();
        *self = Self { local, ..Self::new(self.password_file.take(), self.changed.clone()) };
        if let Some(listener) = listener {
            listener.abort();
            let _ = listener.await;
        }
    }

    fn meet(&mut self, local: &Local, wanted: Vec<Neighbour>) {
        let mut former = std::mem::take(&mut self.running);
        for neighbour in wanted {
            let is_alive = |kept: &Running| kept.learned.has_changed().is_ok();
            let kept = former
                .remove(&neighbour.address)
                .filter(|kept| kept.neighbour == neighbour && is_alive(kept));
            let running = kept.unwrap_or_else(|| self.start(local, neighbour));
            self.running.insert(running.neighbour.address, running);
        }
        self.callers.send_modify(|callers| callers.retain(|_, session| !session.is_closed()));
    }

    fn start(&self, local: &Local, neighbour: Neighbour) -> Running {
        let incoming =
            (neighbour.relation.is_node() && neighbour.address < local.address).then(|| {
                let (sender, incoming) = mpsc::channel(1);
                self.callers
                    .send_modify(|callers| _ = callers.insert(neighbour.address.into(), sender));
                incoming
            });
        let session = Session {
            local: local.clone(),
            neighbour: neighbour.clone(),
            rib: self.rib.subscribe(),
            learned: watch::Sender::default(),
            changed: self.changed.clone(),
        };
        let (learned, changed) = (session.learned.subscribe(), self.changed.clone());
        let deadline = Instant::now() + SETTLE_TIMEOUT;
        let settle = async move {
            tokio::time::sleep_until(deadline).await;
            changed.notify_one();
        };
        let changed = self.changed.clone();
        let task = base::task::spawn(async move {
            // The next round starts a session anew that has panicked.
            if catch_panic(async move { tokio::join!(session.keep(incoming), settle) })
                .await
                .is_err()
            {
                changed.notify_one();
            }
        });
        Running { neighbour, learned, deadline, _task: AbortOnDropHandle::new(task) }
    }

    fn decide(&self, view: &View, underlay: &Underlay, problems: &mut Vec<String>) -> Plan {
        let (mut rib, mut awaited) = (Rib::new(view, underlay), Vec::new());
        for Running { neighbour, learned, deadline, .. } in self.running.values() {
            let (learned, address) = (learned.borrow(), neighbour.address);
            rib.consider(neighbour, &learned.routes, underlay);
            problems.extend(learned.problem.iter().map(|why| format!("BGP peer {address}: {why}")));
            if !learned.is_complete && !neighbour.import.is_empty() && Instant::now() < *deadline {
                awaited.push(neighbour.relation);
            }
        }
        rib.is_complete = !awaited.contains(&Relation::Client);
        let plan = Plan { hops: rib.hops(), is_partial: !awaited.is_empty() };
        self.rib.send_if_modified(|known| std::mem::replace(known, rib) != *known);
        plan
    }
}

/// Hands each connection to the session of its address, and closes those of strangers.
async fn accept(listener: TcpListener, callers: watch::Receiver<Callers>) {
    loop {
        let accepted = listener.accept().await;
        let Ok((stream, from)) =
            accepted.inspect_err(|error| tracing::debug!(%error, "cannot accept a BGP peer"))
        else {
            tokio::time::sleep(ACCEPT_PAUSE).await;
            continue;
        };
        if let Some(session) = callers.borrow().get(&from.ip()) {
            let _ = session.try_send(stream);
        }
    }
}
