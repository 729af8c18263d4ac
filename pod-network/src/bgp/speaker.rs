//! The sessions of a node. One that a new configuration has too is not interrupted.

use std::net::Ipv4Addr;
use std::num::NonZeroU32;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use client::backoff::{Backoff, Bounds};
use serde::Deserialize;
use tokio::sync::{Notify, watch};
use tokio_util::task::AbortOnDropHandle;

use super::session::Session;
use crate::net_conf::Backend;
use crate::plan::View;

const RETRY: Bounds = Bounds { base: Duration::from_millis(500), max: Duration::from_secs(30) };

/// An item of `Backend.Peers`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Router {
    #[serde(rename = "Address")]
    pub address: Ipv4Addr,
    #[serde(rename = "ASN")]
    pub asn: NonZeroU32,
    /// Addresses of the nodes that talk to it, such as those of its rack. `None` for all.
    #[serde(rename = "Nodes")]
    nodes: Option<ipnet::Ipv4Net>,
}

pub struct Speaker {
    password_file: Option<PathBuf>,
    /// Notified when a session begins or fails.
    changed: Arc<Notify>,
    running: Vec<Running>,
}

struct Running {
    session: Session,
    problem: watch::Receiver<Option<String>>,
    _task: AbortOnDropHandle<()>,
}

impl Speaker {
    pub fn new(password_file: Option<PathBuf>, changed: Arc<Notify>) -> Self {
        Self { password_file, changed, running: Vec::new() }
    }

    pub fn apply(&mut self, view: &View, address: Ipv4Addr, problems: &mut Vec<String>) {
        let Backend::Bgp { asn } = view.conf.backend else { return self.running.clear() };
        let routers = view
            .conf
            .routers
            .iter()
            .filter(|one| one.nodes.is_none_or(|nodes| nodes.contains(&address)));
        let session = |&router| Session {
            router,
            asn,
            address,
            subnet: view.subnet,
            password_file: self.password_file.clone(),
        };
        let wanted: Vec<_> = routers.map(session).collect();
        if wanted.is_empty() {
            problems.push(format!("no item of Backend.Peers has {address} among its Nodes"));
        }
        self.running.retain(|running| wanted.contains(&running.session));
        for session in wanted {
            if self.running.iter().all(|running| running.session != session) {
                let (tell, problem) = watch::channel(None);
                let task = tokio::spawn(keep(session.clone(), tell, self.changed.clone()));
                self.running.push(Running {
                    session,
                    problem,
                    _task: AbortOnDropHandle::new(task),
                });
            }
        }
        problems.extend(self.running.iter().filter_map(|running| running.problem.borrow().clone()));
    }
}

async fn keep(session: Session, problem: watch::Sender<Option<String>>, changed: Arc<Notify>) {
    let (mut backoff, router) = (Backoff::new(RETRY), session.router.address);
    loop {
        let established = || {
            tracing::info!("pod network: announced {} to BGP peer {router}", session.subnet);
            backoff.reset();
            problem.send_replace(None);
            changed.notify_one();
        };
        let Err(failure) = session.run(established).await;
        problem.send_replace(Some(format!("BGP peer {router}: {failure}")));
        changed.notify_one();
        tokio::time::sleep(backoff.next(rand::random())).await;
    }
}
