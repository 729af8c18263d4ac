//! The servers that share a store now, all of which have to take part when it is replaced.
//!
//! Each server tells what its `server.json` has, since a rollback must work when no store opens.

use std::path::Path;

use anyhow::{Context, ensure};
use local::data_dir::lineage::API_PORT;
use serde::{Deserialize, Serialize};
use servers::State;
use settings::key;

use super::report::Report;
use super::rollback;
use crate::restore::replaced_directories;

/// One server's view of the cluster. Servers know each other by the URLs of their APIs.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub struct Peers {
    pub url: String,
    pub others: Vec<String>,
    pub is_removed: bool,
    /// The others of the store that `rollback --undo` would bring back; `None` if it has none to bring back.
    pub replaced: Option<Vec<String>>,
}

impl Peers {
    /// `None` for `up`, for an agent, and with an external etcd.
    pub fn read(path: &Path) -> anyhow::Result<Option<Self>> {
        let record = rollback::next_settings(path)?;
        if record.role != settings::Role::Server || record.external_etcd()?.is_some() {
            return Ok(None);
        }
        let state = last_state(path)?;
        let (host, _) = state.peer_url.rsplit_once(':').context("server.json lacks peerUrl")?;
        // A copy beside its original has another port without a flag.
        let last = local::data_dir::last_port(path).unwrap_or(API_PORT).to_string();
        let port = record.values.get(key!("secure-port")).unwrap_or(&last);
        // If there is nothing to undo, the checks of `--undo` refuse.
        let undo = rollback::pending_undo(path).ok().flatten().filter(|it| !it.is_interrupted());
        let replaced = undo.map(|undo| State::read(&undo.directory())).transpose()?;
        Ok(Some(Self {
            url: format!("{host}:{port}"),
            others: state.others,
            is_removed: state.is_removed,
            replaced: replaced.map(|state| state.others),
        }))
    }
}

/// A rollback that was interrupted has set `server.json` aside with the store.
fn last_state(path: &Path) -> anyhow::Result<State> {
    for directory in std::iter::once(path.to_owned()).chain(replaced_directories(path)?) {
        let state = State::read(&directory)?;
        if !state.name.is_empty() {
            return Ok(state);
        }
    }
    anyhow::bail!("{} has no server.json that names its peers; start the server", path.display())
}

/// Refuses hosts that would not end up as one cluster around the snapshot of `first`.
pub fn check_rollback(hosts: &[Report], first: &Report) -> anyhow::Result<()> {
    for (name, peers) in views(hosts) {
        ensure!(!peers.is_removed, "{name} was removed from the cluster; leave it out of --host");
    }
    for (name, peers) in views(hosts) {
        require_named(hosts, name, &peers.others, "--data")?;
        // Without its store, a server joins those that it knows. If it knows none, it founds a cluster.
        let finds_first = first
            .peers
            .as_ref()
            .is_some_and(|it| it.url == peers.url || peers.others.contains(&it.url));
        ensure!(
            finds_first,
            "{name} and {} are no longer servers of one cluster; leave the one that has left out of --host",
            first.node
        );
    }
    Ok(())
}

/// Refuses hosts that lack a server of the present store or of the replaced one.
pub fn check_undo(hosts: &[Report]) -> anyhow::Result<()> {
    for (name, peers) in views(hosts) {
        require_named(hosts, name, &peers.others, "--undo")?;
        let Some(replaced) = &peers.replaced else { continue };
        require_named(hosts, name, replaced, "--undo")?;
        ensure!(
            !replaced.is_empty() || views(hosts).count() == 1,
            "the store that was last replaced on {name} has no other servers; stop all servers, and choose \
             their stores with `coracle restore --undo replaced-TIME`"
        );
    }
    Ok(())
}

fn require_named(
    hosts: &[Report],
    name: &str,
    others: &[String],
    flag: &str,
) -> anyhow::Result<()> {
    for url in others {
        ensure!(
            views(hosts).any(|(_, peers)| peers.url == *url),
            "{flag} needs all servers, and {name} knows one at {url}; add it with --host. If it is lost or has \
             joined since the upgrade, first remove it with `coracle server rm`"
        );
    }
    Ok(())
}

fn views(hosts: &[Report]) -> impl Iterator<Item = (&str, &Peers)> {
    hosts.iter().filter_map(|host| Some((host.node.as_str(), host.peers.as_ref()?)))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each word is `NAME:OTHERS`, or `NAME:OTHERS:REPLACED`. The server `x` knows that it was removed.
    fn hosts(words: &str) -> Vec<Report> {
        let urls = |letters: &str| letters.chars().map(String::from).collect::<Vec<_>>();
        let host = |word: &str| {
            let parts: Vec<&str> = word.split(':').collect();
            let peers = Peers {
                url: parts[0].to_owned(),
                others: urls(parts[1]),
                is_removed: parts[0] == "x",
                replaced: parts.get(2).copied().map(urls),
            };
            Report { node: parts[0].to_owned(), peers: Some(peers), ..Report::default() }
        };
        words.split(' ').map(host).collect()
    }

    fn verdict(checked: anyhow::Result<()>) -> String {
        checked.map_or_else(|error| error.to_string(), |()| "accepted".to_owned())
    }

    #[test]
    fn a_rollback_takes_exactly_the_present_servers() {
        for (words, expected) in [
            ("a:", "accepted"),
            ("a:b b:a", "accepted"),
            // An interrupted rollback has started a alone.
            ("a: b:a", "accepted"),
            ("a:b b:ac", "b knows one at c"),
            ("a: x:a", "x was removed"),
            // a was removed while it was down.
            ("a:bc b:c c:b", "b and a are no longer"),
            ("a:b b:", "b and a are no longer"),
        ] {
            let hosts = hosts(words);
            assert!(verdict(check_rollback(&hosts, &hosts[0])).contains(expected), "{words}");
        }
    }

    #[test]
    fn an_undo_takes_the_servers_of_both_stores() {
        for (words, expected) in [
            ("a::", "accepted"),
            ("a::x x:a:a", "accepted"),
            ("a:b b:a:a", "accepted"),
            ("a::x", "a knows one at x"),
            ("a:c:", "a knows one at c"),
            ("a:b: b:a:a", "on a has no other servers"),
        ] {
            assert!(verdict(check_undo(&hosts(words))).contains(expected), "{words}");
        }
    }
}
