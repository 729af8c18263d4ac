//! A census of a cluster from outside: which members are within reach, and whether they make a quorum.
//!
//! A member answers from what it has applied, so a census needs no quorum and no leader.

use std::collections::BTreeSet;
use std::time::Duration;

use base::task::BoxFuture;
use futures::future::join_all;
use tokio::net::TcpStream;

use super::report::ask;
use crate::Member;
use crate::config::ClientTls;
use crate::peer::Sockets;

/// Timeout of one question, and of one connection.
const TIMEOUT: Duration = Duration::from_secs(3);
/// The given addresses, the members that these name, and those that were added since.
const ROUNDS: usize = 3;

#[derive(Debug)]
pub struct Census {
    /// The member lists: that of the caller, then those of the members that answered.
    views: Vec<Vec<Member>>,
    /// Peer URLs at which something listens.
    reached: BTreeSet<String>,
}

impl Census {
    /// Asks at `urls`, and then the members that the answers name. `known` is the caller's own list.
    pub fn take(
        known: Vec<Member>,
        mut urls: BTreeSet<String>,
        tls: ClientTls,
    ) -> BoxFuture<'static, Self> {
        Box::pin(async move {
            let network = Sockets { tls: Some(tls), keep_alive: TIMEOUT };
            let mut census = Self { views: vec![known], reached: BTreeSet::new() };
            let mut asked = BTreeSet::new();
            for _ in 0..ROUNDS {
                let due: Vec<String> = urls.difference(&asked).cloned().collect();
                let answers = join_all(due.iter().map(|url| visit(&network, url))).await;
                for (url, view) in due.into_iter().zip(answers) {
                    if let Some(view) = view {
                        urls.extend(view.iter().flat_map(|member| member.peer_urls.clone()));
                        census.reached.insert(url.clone());
                        census.views.push(view);
                    }
                    asked.insert(url);
                }
            }
            census
        })
    }

    /// The first member list that is known; empty if there is none.
    pub fn members(&self) -> &[Member] {
        self.views.iter().map(Vec::as_slice).find(|view| !view.is_empty()).unwrap_or_default()
    }

    pub fn has_reached(&self, member: &Member) -> bool {
        member.peer_urls.iter().any(|url| self.reached.contains(url))
    }

    /// Voters within reach that are a majority by any member's list.
    pub fn quorum(&self) -> Option<Vec<&Member>> {
        self.views.iter().find_map(|view| {
            let voters = view.iter().filter(|member| !member.is_learner);
            let reached: Vec<_> = voters.clone().filter(|voter| self.has_reached(voter)).collect();
            (reached.len() > voters.count() / 2).then_some(reached)
        })
    }
}

/// The member list at `url`; `None` if nothing listens there. A member that is paused, or that refuses
/// an expired certificate, has an empty list: it is not lost.
async fn visit(network: &Sockets, url: &str) -> Option<Vec<Member>> {
    let Ok(report) = ask(network, &[url.to_owned()], TIMEOUT).await else {
        let (_, address) = url.split_once("://")?;
        let connected = tokio::time::timeout(TIMEOUT, TcpStream::connect(address)).await;
        return matches!(connected, Ok(Ok(_))).then(Vec::new);
    };
    let members = report.applied.into_iter().map(|member| Member {
        id: member.id,
        name: member.name,
        peer_urls: member.peer_urls,
        client_urls: member.client_urls,
        is_learner: member.is_learner,
    });
    Some(members.collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::peer::testing::{TestCluster, Transport, client_tls};

    #[test]
    fn a_majority_by_any_list_is_a_quorum() {
        // One letter for each member; a capital is a learner.
        let member = |letter: char| Member {
            peer_urls: vec![letter.to_string()],
            is_learner: letter.is_uppercase(),
            ..Member::default()
        };
        for (views, reached, expected) in [
            ("abc", "bc", Some(2)),
            ("abc", "b", None),
            ("ab", "b", None),
            ("abcD", "bD", None),
            // c was replaced by d.
            ("abc abd", "bd", Some(2)),
            // b has gone on alone.
            ("ab b", "b", Some(1)),
            ("", "", None),
        ] {
            let census = Census {
                views: views.split(' ').map(|view| view.chars().map(member).collect()).collect(),
                reached: reached.chars().map(String::from).collect(),
            };
            assert_eq!(census.quorum().map(|voters| voters.len()), expected, "{views} {reached}");
        }
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn members_are_found_also_with_a_refused_certificate() {
        let mut cluster = TestCluster::start(3, Transport::Sockets, false).await;
        let known = cluster.store(0).logged_members();
        let urls: Vec<String> = cluster.members.iter().map(|member| member.url.clone()).collect();
        let at = |urls: &[String]| urls.iter().cloned().collect::<BTreeSet<_>>();
        let census = Census::take(Vec::new(), at(&urls[..1]), client_tls(false)).await;
        assert_eq!(census.quorum().map(|voters| voters.len()), Some(3));
        let census = Census::take(known, at(&urls[1..]), client_tls(true)).await;
        assert_eq!(census.quorum().map(|voters| voters.len()), Some(2));
        cluster.stop_all().await;
    }
}
