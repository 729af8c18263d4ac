//! A server's side: enlisting at the witness, going on alone, and joining again after the other has.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, ensure};
use store::Embedded;
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use super::ledger::{Intent, Pair, Verdict};
use super::wire::{Exchange, Request, TIMEOUT};
use crate::member::{open_alone, set_aside};
use crate::roster::catch_up;
use crate::state::State;
use crate::token::{Token, WITNESS_FILE};

/// Time without a leader before a claim. A shorter one would be safe too, but costs needless takeovers.
const GRACE: Duration = Duration::from_secs(2);
/// The same after a start, when the other server may be starting too.
const START_GRACE: Duration = Duration::from_secs(10);
/// Interval of enlisting, which finds a new pair and a witness that is down or new.
const ENLIST_EVERY: Duration = Duration::from_secs(2);
/// The store of a server that was outvoted, kept until that happens again.
const FORMER_STORE: &str = local::data_dir::Entry::OutvotedStore.name();

#[derive(Clone)]
pub struct Takeover {
    /// Name of this server.
    pub name: String,
    pub address: String,
    pub token: Token,
    pub store: Arc<Embedded>,
    pub data_dir: PathBuf,
}

/// The voters, if they are this member and one other. No write is committed without this member then.
pub fn pair_of(store: &Embedded) -> Option<Pair> {
    let pair: Pair = store.logged_voters()?.try_into().ok()?;
    pair.contains(&store.member_id()).then_some(pair)
}

impl Takeover {
    /// Returns at `stop`. After a takeover the program starts again, and adopts its pods.
    pub async fn run(self, stop: CancellationToken) {
        let Some(pair) = stop.run_until_cancelled(self.win()).await else { return };
        self.store.shutdown().await;
        // Only now is the log final.
        if pair_of(&self.store) == Some(pair) {
            match open_alone(&self.data_dir, &self.name).await {
                Ok(alone) => alone.shutdown().await,
                Err(error) => tracing::error!("{error:#}"),
            }
        }
        if !stop.is_cancelled() {
            tracing::error!("{:#}", run_process::host::shell::start_again());
            std::process::exit(1);
        }
    }

    async fn win(&self) -> Pair {
        let (mut leadership, mut grace, mut logged) = (self.store.leadership(), START_GRACE, None);
        loop {
            let is_led =
                timeout(grace, leadership.wait_for(|now| now.leader.is_some())).await.is_ok();
            grace = GRACE;
            if let Some(pair) = pair_of(&self.store).filter(|_| !self.store.is_removed()) {
                let intent = if is_led { Intent::Enlist } else { Intent::Claim };
                let verdict = timeout(TIMEOUT, self.ask(pair, intent))
                    .await
                    .context("it does not answer")
                    .flatten();
                let verdict = verdict.map_err(|error| format!("{error:#}"));
                if logged.replace(verdict.clone()).as_ref() != Some(&verdict) {
                    self.log(&verdict);
                }
                // Also with a leader: after a lost answer, the other could never win this pair.
                if verdict == Ok(Verdict::Won) {
                    return pair;
                }
            }
            let _ = timeout(ENLIST_EVERY, leadership.wait_for(|now| now.leader.is_none())).await;
        }
    }

    async fn ask(&self, pair: Pair, intent: Intent) -> anyhow::Result<Verdict> {
        // A rotation replaces the file while this server runs.
        let token = Token::read(&self.data_dir.join(WITNESS_FILE));
        let token = token.unwrap_or_else(|_| self.token.clone());
        let mut exchange = Exchange::new(TcpStream::connect(&self.address).await?, &token);
        exchange.receive::<u64>().await?;
        if intent == Intent::Enlist {
            // After the challenge, so that the quorum is more recent than the witness's state.
            ensure!(
                catch_up(&*self.store).await && pair_of(&self.store) == Some(pair),
                "the other server does not answer"
            );
        }
        let member = self.store.member_id();
        exchange
            .send(Request { pair, member, name: self.name.clone(), intent, nonce: rand::random() })
            .await?;
        exchange.receive().await
    }

    fn log(&self, verdict: &Result<Verdict, String>) {
        match verdict {
            Ok(Verdict::Undecided) => {
                tracing::info!("the witness knows both servers: either may be lost")
            }
            Ok(Verdict::Incomplete) => tracing::warn!(
                "the witness does not know both servers yet: neither can go on alone"
            ),
            Ok(Verdict::Won) => {
                tracing::warn!("the witness has chosen this server: going on alone")
            }
            Ok(Verdict::Lost) => tracing::warn!(
                "the witness has chosen the other server, which has newer data; waiting for it"
            ),
            Err(error) => tracing::warn!("no verdict from --witness {}: {error}", self.address),
        }
    }
}

/// Puts the stopped store aside and starts the program again, which then joins as a new member.
pub fn join_again(data_dir: &Path) -> anyhow::Result<()> {
    tracing::warn!("the cluster has gone on without this server; joining it again");
    // Without a store, a server that has joined never founds a cluster.
    State::update(data_dir, |state| state.has_joined = true)?;
    set_aside(data_dir, FORMER_STORE)?;
    Err(run_process::host::shell::start_again())
}
