//! Bootstrap: the first start of a member, which creates or joins a cluster.
//!
//! Later starts read the data directory instead and ignore `--initial-*`, as in etcd.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use base::order::CollectOrdered;
use futures::StreamExt;
use futures::future::join_all;
use rand::random;
use store_proto::peer as pb;
use store_state::failpoint;

use crate::config::{Config, InitialMember, InitialState};
use crate::failure::Failure;
use crate::mvcc::Identity;
use crate::open_error::OpenError;
use crate::peer::Network;
use crate::raft::types::MemberNode;

use super::admission::Origin;
use super::report::ask_each;
use super::{ids, join};

/// Timeout of a look at the other initial members. Most are not running yet.
const CHECK_TIMEOUT: Duration = Duration::from_secs(1);

/// The bootstrap plan of a member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Plan {
    pub identity: Identity,
    /// The initial members of a new cluster; `None` joins a running one.
    pub initial_members: Option<BTreeMap<u64, MemberNode>>,
}

/// Makes the bootstrap plan. Asks the other members only if this one joins them.
pub(crate) async fn plan(config: &Config, network: &dyn Network) -> Result<Plan, OpenError> {
    let cluster = &config.cluster;
    if cluster.initial.is_empty() {
        return Ok(found_alone(config));
    }
    let refused = |reason| OpenError::Cluster { reason };
    check_initial(config).map_err(refused)?;
    match cluster.state {
        InitialState::New => {
            let plan = found(config).map_err(refused)?;
            let (rebootstrap, etcd) = tokio::join!(
                refuse_rebootstrap(config, network, plan.identity),
                refuse_etcd(network, other_initial_members(config))
            );
            rebootstrap.and(etcd.map_err(refused))?;
            Ok(plan)
        }
        InitialState::Existing => {
            Ok(Plan { identity: join::join(config, network).await?, initial_members: None })
        }
    }
}

/// The initial members of a cluster whose bootstrap was interrupted.
pub(crate) fn bootstrap_members_again(
    config: &Config,
    identity: Identity,
) -> Result<Option<BTreeMap<u64, MemberNode>>, OpenError> {
    let cluster = &config.cluster;
    if cluster.initial.is_empty() {
        return Ok(Some([(identity.member_id, own_node(config))].into()));
    }
    if cluster.state == InitialState::Existing {
        return Ok(None);
    }
    let refused = |reason| OpenError::Cluster { reason };
    let plan = found(config).map_err(refused)?;
    if plan.identity != identity {
        return Err(refused(format!(
            "the data directory was made for member {:x} of cluster {:x}, and the initial cluster \
             makes this member {:x} of {:x}",
            identity.member_id,
            identity.cluster_id,
            plan.identity.member_id,
            plan.identity.cluster_id
        )));
    }
    Ok(plan.initial_members)
}

/// A new cluster with this member alone and random ids.
fn found_alone(config: &Config) -> Plan {
    let id = || random::<u64>().max(1); // 0 means "none".
    let identity = Identity { cluster_id: id(), member_id: id() };
    Plan { identity, initial_members: Some([(identity.member_id, own_node(config))].into()) }
}

pub(super) fn own_node(config: &Config) -> MemberNode {
    MemberNode {
        name: config.name.clone(),
        peer_urls: config.peer_urls.clone(),
        client_urls: config.client_urls.clone(),
        ..MemberNode::default()
    }
}

/// Validates the `--initial-*` options as etcd does.
fn check_initial(config: &Config) -> Result<(), String> {
    let initial = &config.cluster.initial;
    let Some(me) = initial.iter().find(|member| member.name == config.name) else {
        return Err(format!(
            "couldn't find local name {:?} in the initial cluster configuration",
            config.name
        ));
    };
    let mut seen = BTreeSet::new();
    if initial.iter().flat_map(|member| &member.peer_urls).any(|url| !seen.insert(url)) {
        return Err(format!("initial cluster {} has duplicate url", shown(initial)));
    }
    let sorted = |urls: &[String]| urls.iter().cloned().collect_set();
    let (named, advertised) = (sorted(&me.peer_urls), sorted(&config.peer_urls));
    if config.cluster.state == InitialState::New && named != advertised {
        let join = |urls: &BTreeSet<String>| urls.iter().cloned().collect::<Vec<_>>().join(",");
        return Err(format!(
            "--initial-cluster has {}={} but missing from --initial-advertise-peer-urls={}",
            config.name,
            join(&named),
            join(&advertised)
        ));
    }
    Ok(())
}

fn shown(members: &[InitialMember]) -> String {
    let members = members.iter().flat_map(|member| {
        member.peer_urls.iter().map(move |url| format!("{}={url}", member.name))
    });
    members.collect::<Vec<_>>().join(",")
}

/// Plan of a new cluster of the named members. Each of them computes the same.
fn found(config: &Config) -> Result<Plan, String> {
    let mut initial_members = BTreeMap::new();
    let mut me = 0;
    for member in &config.cluster.initial {
        let id = ids::member_id(&member.peer_urls, &config.cluster.token, None);
        // As in etcd, a member has no name until it has started and published it.
        let node = MemberNode { peer_urls: member.peer_urls.clone(), ..MemberNode::default() };
        if id == 0 || initial_members.insert(id, node).is_some() {
            return Err(format!("member exists with identical ID {id:x}"));
        }
        if member.name == config.name {
            me = id;
        }
    }
    let cluster_id = ids::cluster_id(&initial_members.keys().copied().collect::<Vec<_>>());
    let identity = Identity { cluster_id, member_id: me };
    Ok(Plan { identity, initial_members: Some(initial_members) })
}

/// The peer URLs of each other member of `--initial-cluster`.
pub(super) fn other_initial_members(config: &Config) -> Vec<Vec<String>> {
    let others = config.cluster.initial.iter().filter(|member| member.name != config.name);
    others.map(|other| other.peer_urls.clone()).collect()
}

/// The voters of the cluster that this member is about to found; none if it joins one.
pub(super) fn founders(config: &Config, identity: Identity) -> Vec<pb::KnownMember> {
    let nodes = bootstrap_members_again(config, identity).ok().flatten().into_iter().flatten();
    nodes
        .map(|(id, node)| pb::KnownMember { id, peer_urls: node.peer_urls, ..Default::default() })
        .collect()
}

/// Refuses to bootstrap a member that a running one knows to have had a log. Those that do not answer now are
/// asked again before this member votes ([`admission`](super::admission)).
async fn refuse_rebootstrap(
    config: &Config,
    network: &dyn Network,
    identity: Identity,
) -> Result<(), OpenError> {
    let outcomes: Vec<_> =
        ask_each(network, other_initial_members(config), CHECK_TIMEOUT).collect().await;
    let has_run = outcomes.iter().flatten().any(|report| {
        report.cluster_id == identity.cluster_id
            && report.has_seen_run(identity.member_id, Origin::Empty)
    });
    if has_run && !failpoint!(BlankMemberVotes) {
        return Err(OpenError::Refused(Failure::Forgotten(identity.member_id)));
    }
    Ok(())
}

/// Fails if one of `peers` is a member of etcd, whose protocol between members is not ours.
pub(crate) async fn refuse_etcd(
    network: &dyn Network,
    peers: Vec<Vec<String>>,
) -> Result<(), String> {
    let probes = peers.iter().map(|urls| async move {
        let is_etcd = tokio::time::timeout(CHECK_TIMEOUT, network.peer(urls).is_etcd()).await;
        (is_etcd == Ok(true)).then(|| urls.join(","))
    });
    match join_all(probes).await.into_iter().flatten().next() {
        Some(urls) => Err(format!(
            "the peer at {urls} is etcd, and no cluster has members of both programs. Stop all of etcd's members, and \
             move the data with a snapshot"
        )),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn member(name: &str, url: &str) -> InitialMember {
        InitialMember { name: name.into(), peer_urls: vec![url.into()] }
    }

    fn config(name: &str, url: &str, state: InitialState) -> Config {
        let initial = vec![member("a", "http://a:1"), member("b", "http://b:1")];
        let cluster = crate::config::Cluster { initial, state, ..Default::default() };
        let peer_urls = vec![url.to_owned()];
        Config { name: name.into(), peer_urls, cluster, ..Config::default() }
    }

    #[test]
    fn initial_members_compute_the_same_plan() {
        let a = config("a", "http://a:1", InitialState::New);
        let b = config("b", "http://b:1", InitialState::New);
        assert_eq!((check_initial(&a), check_initial(&b)), (Ok(()), Ok(())));
        let (a, b) = (found(&a).expect("a plan"), found(&b).expect("a plan"));
        assert_eq!(a.initial_members, b.initial_members);
        assert_eq!(a.identity.cluster_id, b.identity.cluster_id);
        assert_ne!(a.identity.member_id, b.identity.member_id);
        let ids: Vec<u64> = a.initial_members.expect("founders").into_keys().collect();
        assert!(ids.contains(&a.identity.member_id) && ids.contains(&b.identity.member_id));
    }

    #[test]
    fn contradictory_options_are_refused_in_etcds_words() {
        let refused = |config: Config| check_initial(&config).expect_err("refused");
        let text = refused(config("c", "http://c:1", InitialState::New));
        assert_eq!(text, "couldn't find local name \"c\" in the initial cluster configuration");
        let text = refused(config("a", "http://x:1", InitialState::New));
        assert_eq!(
            text,
            "--initial-cluster has a=http://a:1 but missing from \
             --initial-advertise-peer-urls=http://x:1"
        );
        let mut twice = config("a", "http://a:1", InitialState::New);
        twice.cluster.initial.push(member("c", "http://b:1"));
        assert!(refused(twice).ends_with("has duplicate url"));
    }
}
