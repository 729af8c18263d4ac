//! Asking the other servers how they are. It needs no quorum.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use base::task::BoxFuture;
use futures::future::join_all;
use local::data_dir::Entry;
use local::health::{Contact, Scope, Server, Survey};
use run_process::endpoint::HEALTH;
use store::Store;
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::keys::admin_client;
use crate::protocol::{Listed, call};
use crate::roster::{Record, Roster};
use crate::state::State;

/// Time after which a server counts as silent. It allows for one lost packet.
const TIMEOUT: Duration = Duration::from_secs(2);
/// Time for a server that a recovery has given up. Most are gone for good, and delay each survey by this.
const ABANDONED_TIMEOUT: Duration = Duration::from_secs(1);

pub fn ask_peers(
    store: Arc<dyn Store>,
    data_dir: PathBuf,
    own: String,
) -> BoxFuture<'static, anyhow::Result<Vec<Server>>> {
    Box::pin(async move {
        let roster = Roster(store);
        let records = timeout(TIMEOUT, roster.list_without_quorum()).await;
        let mut pending = Vec::new();
        let mut abandoned = State::read(&data_dir)?.abandoned;
        for record in records.context("cannot list them")?? {
            abandoned.retain(|url| *url != record.url());
            if record.name != own {
                pending.push(ask(&data_dir, record));
            }
        }
        let (mut servers, rivals) =
            tokio::join!(join_all(pending), rivals(&data_dir, &abandoned, &own));
        servers.extend(rivals);
        Ok(servers)
    })
}

async fn rivals(data_dir: &Path, abandoned: &[String], own: &str) -> Vec<Server> {
    let mut pending = Vec::new();
    for url in abandoned {
        pending.push(timeout(ABANDONED_TIMEOUT, request(data_dir, url)));
    }
    // No answer is what a recovery expects.
    let answers = join_all(pending).await.into_iter().flatten().flatten();
    answers.filter(|server| is_rival(server, own)).collect()
}

/// True if an abandoned server has a quorum again, and still counts this one as a member.
fn is_rival(server: &Server, own: &str) -> bool {
    server.member.as_ref().is_some_and(|view| {
        view.leader.as_ref().is_some_and(|leader| leader != own)
            && view.voters.iter().any(|voter| voter == own)
    })
}

/// Corrects the list for servers that have just been lost: their leases last a while longer.
pub async fn mark_silent(servers: &mut [Listed], data_dir: &Path, own: &str) {
    let mut pending = Vec::new();
    for server in servers {
        if server.serving && server.name != own {
            pending.push(async move {
                server.serving =
                    !matches!(facts(data_dir, &server.url).await, Err(Contact::Silent));
            });
        }
    }
    join_all(pending).await;
}

async fn ask(data_dir: &Path, record: Record) -> Server {
    facts(data_dir, &record.url()).await.unwrap_or_else(|contact| Server {
        name: record.name.clone(),
        address: record.address.to_string(),
        contact,
        ..Server::default()
    })
}

async fn facts(data_dir: &Path, url: &str) -> Result<Server, Contact> {
    let attempt = async {
        let error = match request(data_dir, url).await {
            Ok(server) => return Ok(server),
            Err(error) => error,
        };
        match TcpStream::connect(url.trim_start_matches("https://")).await {
            Ok(_) => Err(Contact::Untold(format!("{error:#}"))),
            Err(_) => Err(Contact::Silent),
        }
    };
    timeout(TIMEOUT, attempt).await.unwrap_or(Err(Contact::Silent))
}

async fn request(data_dir: &Path, url: &str) -> anyhow::Result<Server> {
    let client = admin_client(&Entry::Pki.at(data_dir), url)?;
    let route = format!("{}{}", HEALTH.trim_start_matches('/'), Scope::Own.query());
    let survey: Survey = serde_json::from_str(&call(&client, "GET", &route, Vec::new()).await?)?;
    survey.servers.into_iter().next().context("its answer is empty")
}

#[cfg(test)]
mod tests {
    use local::health::Member;

    use super::*;

    #[test]
    fn an_abandoned_server_is_a_rival_once_it_has_another_leader() {
        for (leader, voter, expected) in [
            (Some("b"), "a", true),
            (None, "a", false),
            (Some("a"), "a", false),
            (Some("b"), "b", false),
        ] {
            let view = Member {
                leader: leader.map(String::from),
                voters: vec![voter.into()],
                ..Member::default()
            };
            let server = Server { member: Some(view), ..Server::default() };
            assert_eq!(is_rival(&server, "a"), expected, "{leader:?} {voter}");
        }
    }
}
