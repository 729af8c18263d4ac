//! A server whose member the others have gone on without. Only the roster removes a server: one that is still listed
//! sets its store aside, and joins again with its pods and volumes.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use anyhow::{anyhow, bail};
use futures::future::join_all;
use store::{Embedded, Failure};

use super::Server;
use crate::keys::admin_client;
use crate::protocol::{Listed, NO_MEMBER, call};
use crate::state::State;
use crate::{join, member, witness};

/// Time in which a removal deletes a server's record, which it does after the member. The pods of a displaced server
/// wait as long for the roster.
pub const REMOVAL_TIMEOUT: Duration = Duration::from_secs(15);
/// Time for one server's list, which waits for the servers that are silent.
const LIST_TIMEOUT: Duration = Duration::from_secs(5);
const PAUSE: Duration = Duration::from_millis(200);
const KEEP_STORE: &str = "To keep this store instead, stop the other servers for good, and see `coracle server recover --help`";

impl Server<'_> {
    /// `None` also during a join, which the next start repeats.
    fn displaced_member(&self) -> Option<&Embedded> {
        self.member
            .get()
            .filter(|store| store.is_displaced() && !self.is_joining())
            .map(|store| &**store)
    }

    pub fn is_displaced(&self) -> bool {
        self.displaced_member().is_some()
    }

    /// True once the roster is known to lack this server. Another history's roster has never had it.
    pub fn is_removed(&self) -> bool {
        let has_no_member = self.displaced_member().is_some_and(Embedded::is_removed);
        let is_unlisted = has_no_member && self.is_listed.get() == Some(&false);
        is_unlisted || self.duties.removed.is_cancelled() && !self.is_joining()
    }

    /// Asks the other servers if their roster has this displaced one. `None` if none answers within `timeout`.
    pub async fn ask_roster(&self, timeout: Duration) -> Option<bool> {
        let store = self.displaced_member()?;
        let others = State::read(self.data_dir.path()).unwrap_or_default().others;
        let contacts: Vec<&String> = self.flags.server.iter().chain(&others).collect();
        // The removal of one of two voters is in its own log.
        let may_be_leaving = store.is_removed() && witness::pair_of(store).is_none();
        let begun = Instant::now();
        while self.is_listed.get().is_none() && !contacts.is_empty() {
            let answers = join_all(contacts.iter().map(|url| self.list_at(url))).await;
            let listed: Vec<Listed> = answers.into_iter().flatten().flatten().collect();
            let may_follow = may_be_leaving && begun.elapsed() < REMOVAL_TIMEOUT;
            match listed.iter().find(|server| self.is_self(server)) {
                Some(own) if own.role == NO_MEMBER && may_follow => {}
                None if listed.is_empty() && begun.elapsed() >= timeout => break,
                None if listed.is_empty() => {}
                own => return Some(*self.is_listed.get_or_init(|| own.is_some())),
            }
            tokio::time::sleep(PAUSE).await;
        }
        self.is_listed.get().copied()
    }

    async fn list_at(&self, url: &str) -> anyhow::Result<Vec<Listed>> {
        let client = admin_client(&self.data_dir.pki(), url)?;
        let listing = call(&client, "GET", "servers", Vec::new());
        Ok(serde_json::from_str(&tokio::time::timeout(LIST_TIMEOUT, listing).await??)?)
    }

    /// Another host may have taken the name. A member without a record has no URL.
    fn is_self(&self, server: &Listed) -> bool {
        let address = server.url.trim_start_matches("https://").parse::<SocketAddr>();
        server.name == self.name()
            && address.is_ok_and(|address| address.ip() == self.options.node_address())
    }

    /// Sets the stopped store aside unless the server was removed. After `true`, a start joins as a new member.
    pub async fn rejoin(&self) -> anyhow::Result<bool> {
        let Some(store) = self.displaced_member().filter(|_| !self.is_removed()) else {
            return Ok(false);
        };
        let notice =
            format!("this server joins the others again once they have a quorum. {KEEP_STORE}");
        if member::with_notices(&notice, store.rejoin()).await? {
            return Ok(true);
        }
        // The others have no member at this address, as after a witness's verdict, or they were restored. They add one
        // for a listed server, and a restored cluster lists only those that have joined it since.
        let is_listed = self.ask_roster(join::JOIN_TIMEOUT).await;
        if self.is_removed() {
            return Ok(false);
        }
        let reason = "other servers have gone on without this one's store";
        match is_listed {
            // Also the loser at a witness keeps every store: the winner may have run on an old copy of its directory.
            Some(true) => member::set_aside(self.data_dir.path(), reason).map(|()| true),
            Some(false) => bail!(
                "{reason}, and do not list this server: they were restored, recovered or created anew. Join them with \
                 another --data-dir. {KEEP_STORE}"
            ),
            None => bail!(
                "{reason}, and none of them answers. Start this server with --server and the URL of one that serves. \
                 {KEEP_STORE}"
            ),
        }
    }

    /// The error of a start whose new member the others have refused. The store's own advises a standalone member.
    pub fn refused_join(&self) -> Option<anyhow::Error> {
        let failure = self.member.get()?.failed().borrow().clone()?;
        matches!(failure, Failure::Forgotten(_) | Failure::Outsider | Failure::Removed).then(|| {
            anyhow!("the other servers have no place for this one's new store; start it again, which repeats its join")
        })
    }
}
