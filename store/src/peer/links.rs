//! Connections to the other members.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::fmt;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use http_server::LogLimit;
use store_proto::peer as pb;
use tokio::sync::watch;
use tokio::time::Instant;
use tonic::{Code, Status};

use super::contact::Contacts;
use super::identity::{CallerIdentity, is_outvoted, says_removed, take_voters};
use super::network::{Network, Peer};
use super::traffic::{Counted, TrafficByMember};
use super::wire;
use crate::membership::Directories;
use crate::mvcc::Identity;
use crate::raft::types::{MemberNode, StoredMembership, forced_at};

/// The connections, by the effective membership, committed or not: a member that is being added
/// must be reachable before the change commits.
pub(crate) struct Links {
    network: Arc<dyn Network>,
    identity: Identity,
    pub directories: Directories,
    state: Mutex<Known>,
    contacts: Contacts,
    started: Instant,
    /// For refused callers, who call again at once.
    pub refusals: LogLimit,
    pub traffic: TrafficByMember,
    /// Becomes true when this member learns that it was removed.
    removed: watch::Sender<bool>,
}

#[derive(Default)]
struct Known {
    membership: Arc<StoredMembership>,
    /// The peer URLs in `membership`, by id.
    urls: Arc<BTreeMap<u64, Vec<String>>>,
    peers: HashMap<u64, (Vec<String>, Arc<dyn Peer>)>,
    /// Members that take this one for removed. Ids are never reused, so that is final.
    refusers: BTreeSet<u64>,
}

impl fmt::Debug for Links {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Links").field("identity", &self.identity).finish_non_exhaustive()
    }
}

/// The membership index that a member sends along: that of its effective membership, if it is part
/// of it. A joining member replays memberships from before it was added, and must not be taken for
/// a removed one.
fn own_membership_index(membership: &StoredMembership, me: u64) -> u64 {
    match membership.log_id() {
        Some(log_id) if membership.membership().get_node(&me).is_some() => log_id.index,
        Some(_) | None => u64::MAX,
    }
}

/// A connection to one member, with the identity to send along.
#[derive(Clone)]
pub(crate) struct Link {
    pub peer: Arc<dyn Peer>,
    pub caller: CallerIdentity,
}

impl Links {
    pub fn new(network: Arc<dyn Network>, identity: Identity, directories: Directories) -> Self {
        Self {
            network,
            identity,
            directories,
            state: Mutex::default(),
            contacts: Contacts::default(),
            started: Instant::now(),
            refusals: LogLimit::default(),
            traffic: TrafficByMember::default(),
            removed: watch::Sender::new(false),
        }
    }

    /// Switches to another membership.
    pub fn follow(&self, membership: Arc<StoredMembership>) {
        let mut known = self.state.lock().expect("no code panics while it holds the links");
        known.peers.retain(|id, (urls, _)| {
            membership.membership().get_node(id).is_some_and(|node| node.peer_urls == *urls)
        });
        self.contacts.retain(|id| membership.membership().get_node(&id).is_some());
        let urls = membership.nodes().map(|(id, node)| (*id, node.peer_urls.clone()));
        known.urls = Arc::new(urls.collect());
        known.membership = membership;
    }

    /// Records that a call to a member failed.
    pub fn note_failure(&self, id: u64, status: &Status) {
        self.count_refusal(Some(id), status);
        self.traffic.with(id).note_failure();
        let node = self.node(id);
        // One that is not in the cluster any more is not missed.
        if let Some(node) = node {
            self.contacts.failed(id, &node.name, &node.peer_urls, status);
        }
    }

    /// Time since the last failed call to a member, or since this one's start.
    pub fn time_without_failure(&self, id: u64) -> Duration {
        self.traffic.with(id).last_failure().unwrap_or(self.started).elapsed()
    }

    /// Records that a member has answered.
    pub fn note_answer(&self, id: u64) {
        self.contacts.answered(id, || self.node(id).unwrap_or_default().name);
    }

    fn node(&self, id: u64) -> Option<MemberNode> {
        let known = self.state.lock().expect("no code panics while it holds the links");
        known.membership.membership().get_node(&id).cloned()
    }

    /// The link to a member. `urls` are used for one that the membership does not name yet.
    pub fn to(&self, id: u64, urls: &[String]) -> Link {
        let mut known = self.state.lock().expect("no code panics while it holds the links");
        let caller = CallerIdentity {
            cluster_id: self.identity.cluster_id,
            from: self.identity.member_id,
            to: id,
            membership: own_membership_index(&known.membership, self.identity.member_id),
            forced_at: forced_at(known.membership.membership()),
            directory: self.directories.own(),
            to_directory: self.directories.of_peer(id),
            members: Some(Arc::clone(&known.urls)),
        };
        let node = known.membership.membership().get_node(&id);
        let urls = node.map_or(urls, |node| &node.peer_urls).to_vec();
        let known_urls = known.peers.get(&id).filter(|(known, _)| *known == urls);
        let peer = known_urls.map(|(_, peer)| Arc::clone(peer)).unwrap_or_else(|| {
            let (peer, traffic) = (self.network.peer(&urls), self.traffic.with(id));
            let peer: Arc<dyn Peer> = Arc::new(Counted { peer, traffic });
            known.peers.insert(id, (urls, Arc::clone(&peer)));
            peer
        });
        Link { peer, caller }
    }

    /// Asks a member and waits for its answer, at most for `timeout`.
    pub async fn ask(
        &self,
        id: u64,
        question: pb::question::Question,
        timeout: Duration,
    ) -> Result<pb::Answer, Status> {
        let Link { peer, caller } = self.to(id, &[]);
        let asking = peer.ask(caller, wire::question(question));
        let answer = tokio::time::timeout(timeout, asking).await.unwrap_or_else(|_| {
            Err(Status::new(Code::DeadlineExceeded, "the member does not answer"))
        });
        if let Err(status) = &answer {
            self.count_refusal(Some(id), status);
        }
        answer
    }

    /// Checks a refusal for the notice that this member was removed.
    pub fn check_refusal(&self, status: &Status) {
        self.count_refusal(None, status);
    }

    /// A member is removed once those that say so leave it no quorum.
    fn count_refusal(&self, from: Option<u64>, status: &Status) {
        if !says_removed(status) {
            return;
        }
        let mut known = self.state.lock().expect("no code panics while it holds the links");
        let before = known.refusers.len();
        known.refusers.extend(take_voters(status).into_iter().chain(from));
        let voters: Vec<u64> = known.membership.voter_ids().collect();
        if is_outvoted(&voters, &known.refusers) {
            self.note_removed();
        } else if known.refusers.len() > before && !*self.removed.borrow() {
            tracing::warn!(
                "members {:x?} go on without this one, but are a minority: this member stays",
                known.refusers
            );
        }
    }

    /// True if the member `id` takes this one for removed.
    pub fn is_refused_by(&self, id: u64) -> bool {
        self.state.lock().expect("no code panics while it holds the links").refusers.contains(&id)
    }

    /// Records that this member was removed.
    pub fn note_removed(&self) {
        self.removed.send_replace(true);
    }

    pub fn network(&self) -> &dyn Network {
        &*self.network
    }

    pub fn identity(&self) -> Identity {
        self.identity
    }

    /// Becomes true when this member learns that it was removed.
    pub fn removed(&self) -> watch::Receiver<bool> {
        self.removed.subscribe()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raft::types::{Membership, log_id};

    #[test]
    fn refusals_of_an_earlier_release_count_one_by_one() {
        let network = crate::peer::Sockets { tls: None, keep_alive: Duration::from_secs(1) };
        let links = Links::new(
            Arc::new(network),
            Identity { cluster_id: 9, member_id: 1 },
            Directories::in_memory(),
        );
        let nodes = BTreeMap::from([1, 2, 3].map(|id| (id, MemberNode::default())));
        let membership = Membership::new(vec![[1, 2, 3].into()], nodes).expect("voters have nodes");
        links.follow(Arc::new(StoredMembership::new(Some(log_id(2, 7)), membership)));
        let refusal = Status::permission_denied(crate::peer::REMOVED);
        for (from, is_removed) in [(3, false), (3, false), (2, true)] {
            links.count_refusal(Some(from), &refusal);
            assert_eq!(*links.removed().borrow(), is_removed);
        }
    }

    #[test]
    fn only_members_send_an_index() {
        let nodes = BTreeMap::from([(1, MemberNode::default())]);
        let membership = Membership::new(vec![[1].into()], nodes).expect("the voter has a node");
        let stored = StoredMembership::new(Some(log_id(2, 7)), membership);
        assert_eq!(own_membership_index(&stored, 1), 7);
        assert_eq!(own_membership_index(&stored, 2), u64::MAX);
        assert_eq!(own_membership_index(&StoredMembership::default(), 1), u64::MAX);
    }
}
