//! The agent tokens that a server's start creates, each only once in a cluster's life.
//!
//! A fingerprint in the store outlasts the token's Secret, so a deleted token stays deleted, whichever server is
//! started with it. A file could not tell the other servers, and a mark by `token rm` would miss `kubectl delete`.
//!
//! One rule holds for every start, whether it follows a join, a restore, an upgrade or the loss of a file: it creates
//! a token only if the store shows that the cluster has never had it. Earlier releases keep no fingerprints, so a
//! store that one of them may have served since the last start shows that for no token.

use std::sync::Arc;

use anyhow::Context;
use client::light::Secret;
use run_admin::bootstrap_token;
use serde_json::Value;
use store::{DeleteRangeRequest, KeyRange, PutRequest, RangeRequest, Store};

use crate::roster::Roster;
use crate::token::{Token, is_same};

const FINGERPRINTS: &str = "/registry/coracle/agent-tokens/";
/// Stands in for the servers of an earlier release that a restore drops, until a start has recorded its tokens.
const EARLIER_RELEASE: &str = "/registry/coracle/agent-tokens/earlier-release";
/// Exists once a server of an earlier release was removed, whose `--agent-token` no other server may have recorded.
const EARLIER_SERVER_LEFT: &str = "/registry/coracle/agent-tokens/earlier-server-left";

#[derive(Clone)]
pub struct AgentToken {
    /// The result of [`Token::for_agents`].
    pub token: Token,
    pub secret: Value,
    /// The flag or file, for warnings.
    pub source: &'static str,
    /// The way to a valid token, for warnings.
    pub way_out: &'static str,
    /// True if a release that kept no fingerprints may have created the token.
    pub may_be_unrecorded: bool,
}

/// True if a release that keeps no fingerprints serves the store, or was the last to do so.
pub async fn may_lack_fingerprints(roster: &Roster) -> anyhow::Result<bool> {
    // The releases that report no keys are also those that keep no fingerprints of tokens.
    let is_listed = roster.list().await?.iter().any(|record| !record.reports_keys);
    Ok(is_listed || exists(&*roster.0, EARLIER_RELEASE).await?)
}

/// Keeps the answer of [`may_lack_fingerprints`] through the removal of the roster's records.
pub async fn remember_release(roster: &Roster) -> anyhow::Result<()> {
    if may_lack_fingerprints(roster).await? {
        mark(&*roster.0, EARLIER_RELEASE).await?;
    }
    Ok(())
}

/// Must precede the removal of the record of the server `name`.
pub async fn remember_removal(roster: &Roster, name: &str) -> anyhow::Result<()> {
    let records = roster.list().await?;
    if records.iter().any(|record| record.name == name && !record.reports_keys) {
        mark(&*roster.0, EARLIER_SERVER_LEFT).await?;
    }
    Ok(())
}

/// True if a joining server may bring back a token that it created under an earlier release.
pub async fn has_earlier_server_left(roster: &Roster) -> anyhow::Result<bool> {
    exists(&*roster.0, EARLIER_SERVER_LEFT).await
}

/// A store without space goes unmarked, because the start or the removal may be the way to make room.
async fn mark(store: &dyn Store, key: &str) -> anyhow::Result<()> {
    match put_once(store, key, "true").await {
        Err(error)
            if matches!(error.downcast_ref::<store::Error>(), Some(store::Error::NoSpace)) =>
        {
            Ok(())
        }
        outcome => outcome,
    }
}

/// Creates those of a start's `tokens` that the cluster has never had. Warns of each that admits nobody.
pub async fn create_once(
    tokens: Vec<AgentToken>,
    admin: kube::Client,
    store: Arc<dyn Store>,
) -> anyhow::Result<()> {
    for token in tokens {
        token.create_once(admin.clone(), &*store).await?;
    }
    if exists(&*store, EARLIER_RELEASE).await? {
        let range = KeyRange::single(EARLIER_RELEASE);
        store.delete_range(DeleteRangeRequest { range, prev_kv: false }).await?;
    }
    Ok(())
}

/// Records that the cluster has had the agent token `token`.
pub async fn record(store: &dyn Store, token: &Token) -> anyhow::Result<()> {
    let recorded = put_once(store, &fingerprint_key(token), &token.id()).await;
    recorded.context("cannot record the token of agents")
}

impl AgentToken {
    async fn create_once(self, admin: kube::Client, store: &dyn Store) -> anyhow::Result<()> {
        let Self { token, secret, source, way_out, may_be_unrecorded } = self;
        let id = token.id();
        let is_recorded = exists(store, &fingerprint_key(&token)).await?;
        if !is_recorded && !may_be_unrecorded {
            bootstrap_token::ensure(&admin, &secret).await?;
        }
        match stored_token(admin, &id).await {
            Ok(Some(stored)) if is_same(&stored, &token.secret) => {}
            Ok(Some(_)) => {
                tracing::warn!("{source} admits nobody: another token has the ID {id}; {way_out}");
                return Ok(());
            }
            Ok(None) if is_recorded => {
                tracing::warn!("{source} admits nobody: the token {id} was deleted; {way_out}");
            }
            Ok(None) => tracing::warn!(
                "{source} admits nobody: the token {id} may have been deleted before this start; {way_out}"
            ),
            // A server also starts while Secrets cannot be decrypted.
            Err(error) => tracing::warn!("{error:#}"),
        }
        // The fingerprint comes last, or a crash would leave a new token looking deleted.
        record(store, &token).await
    }
}

fn fingerprint_key(token: &Token) -> String {
    format!("{FINGERPRINTS}{}", token.sign("fingerprint", ""))
}

async fn exists(store: &dyn Store, key: &str) -> anyhow::Result<bool> {
    let request = RangeRequest { range: KeyRange::single(key.to_owned()), ..Default::default() };
    Ok(!store.range(request).await?.kvs.is_empty())
}

/// Writes nothing if the key exists, which a store without space would refuse.
async fn put_once(store: &dyn Store, key: &str, value: &str) -> anyhow::Result<()> {
    if !exists(store, key).await? {
        let key = key.to_owned().into();
        let value = value.to_owned().into();
        store.put(PutRequest { key, value, ..Default::default() }).await?;
    }
    Ok(())
}

async fn stored_token(admin: kube::Client, id: &str) -> anyhow::Result<Option<String>> {
    let secrets = kube::Api::<Secret>::namespaced(admin, "kube-system");
    let found = secrets.get_opt(&bootstrap_token::name(id)).await;
    let found = found.context("cannot read the token of agents")?;
    Ok(found.map(|found| format!("{id}.{}", bootstrap_token::field(&found, "token-secret"))))
}
