//! A server's side: enlisting at the witness, going on alone, and calling the other back.

use std::convert::Infallible;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, ensure};
use local::data_dir::Entry;
use run::up::tls::peer_client;
use store::Embedded;
use store::membership::Census;
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use super::ledger::{Intent, Pair, Verdict};
use super::wire::{Exchange, Request, TIMEOUT};
use crate::member::open_alone;
use crate::roster::catch_up;
use crate::state::State;
use crate::token::{Token, WITNESS_FILE};

/// Time without a leader before a claim. A shorter one would be safe too, but costs needless takeovers.
const GRACE: Duration = Duration::from_secs(2);
/// The same after a start, when the other server may be starting too.
const START_GRACE: Duration = Duration::from_secs(10);
/// Interval of enlisting, which finds a new pair and a witness that is down or new.
const ENLIST_EVERY: Duration = Duration::from_secs(2);
/// Interval at which a winner looks for the loser: well within the time for which a starting server only listens.
const LOOK_EVERY: Duration = Duration::from_millis(250);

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
        let pair = tokio::select! {
            () = stop.cancelled() => return,
            pair = self.win() => pair,
            never = self.look_for_loser() => match never {},
        };
        self.store.shutdown().await;
        // Only now is the log final.
        if pair_of(&self.store) == Some(pair) {
            let members = self.store.logged_members().into_iter();
            let loser = members
                .filter(|member| member.id != self.store.member_id() && pair.contains(&member.id));
            let urls = loser.flat_map(|member| member.peer_urls).collect();
            if let Err(error) = State::update(&self.data_dir, |state| state.outvoted = urls) {
                tracing::warn!("cannot note the other server's address: {error:#}");
            }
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

    /// A loser that returns with a copy from before the pair knows no peer, and would serve alone. It gets a place as a
    /// learner, so that this leader calls it.
    async fn look_for_loser(&self) -> Infallible {
        while self.store.known_members().len() == 1 {
            let state = State::read(&self.data_dir).unwrap_or_default();
            if state.outvoted.is_empty() || state.others.is_empty() {
                break;
            }
            if let Err(error) = self.add_if_alone(&state.outvoted).await {
                tracing::debug!("cannot call the other server: {error:#}");
            }
            tokio::time::sleep(LOOK_EVERY).await;
        }
        std::future::pending().await
    }

    async fn add_if_alone(&self, urls: &[String]) -> anyhow::Result<()> {
        let tls = peer_client(&Entry::Pki.at(&self.data_dir))?;
        let census = Census::take(Vec::new(), urls.iter().cloned().collect(), tls).await;
        if census.members().iter().filter(|member| !member.is_learner).count() == 1 {
            self.store.member_add(urls, true).await?;
        }
        Ok(())
    }

    async fn win(&self) -> Pair {
        let (mut leadership, mut grace, mut logged) = (self.store.leadership(), START_GRACE, None);
        loop {
            let is_led =
                timeout(grace, leadership.wait_for(|now| now.leader.is_some())).await.is_ok();
            grace = GRACE;
            if let Some(pair) = pair_of(&self.store).filter(|_| !self.store.is_removed()) {
                if let Err(error) = State::update(&self.data_dir, |state| state.outvoted.clear()) {
                    tracing::warn!("cannot forget the last takeover: {error:#}");
                }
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
