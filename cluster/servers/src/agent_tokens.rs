//! The agent tokens that a server's start creates, each only once in a cluster's life.
//!
//! A fingerprint in the store outlasts the token's Secret, so a deleted token stays deleted, whichever server is
//! started with it. A file could not tell the other servers, and a mark by `token rm` would miss `kubectl delete`.

use std::sync::Arc;

use anyhow::Context;
use client::light::Secret;
use run_admin::bootstrap_token;
use serde_json::Value;
use store::{KeyRange, PutRequest, RangeRequest, Store};

use crate::token::{Token, is_same};

const FINGERPRINTS: &str = "/registry/coracle/agent-tokens/";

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

impl AgentToken {
    /// Creates the Secret unless the cluster has had it before. Warns if the token admits nobody afterwards.
    pub async fn create_once(
        self,
        admin: kube::Client,
        store: Arc<dyn Store>,
    ) -> anyhow::Result<()> {
        let Self { token, secret, source, way_out, may_be_unrecorded } = self;
        let id = token.id();
        let key = format!("{FINGERPRINTS}{}", token.sign("fingerprint", ""));
        let request = RangeRequest { range: KeyRange::single(key.clone()), ..Default::default() };
        let is_recorded = !store.range(request).await?.kvs.is_empty();
        if !is_recorded && !may_be_unrecorded {
            bootstrap_token::ensure(&admin, &secret).await?;
        }
        match stored_token(admin, &id).await? {
            Some(stored) if is_same(&stored, &token.secret) => {}
            Some(_) => {
                tracing::warn!("{source} admits nobody: another token has the ID {id}; {way_out}");
                return Ok(());
            }
            None if is_recorded => {
                tracing::warn!("{source} admits nobody: the token {id} was deleted; {way_out}");
            }
            None => tracing::warn!(
                "{source} admits nobody: the token {id} may have been deleted before this start; {way_out}"
            ),
        }
        // The fingerprint comes last, or a crash would leave a new token looking deleted.
        if !is_recorded {
            let request = PutRequest { key: key.into(), value: id.into(), ..Default::default() };
            store.put(request).await.context("cannot record the token of agents")?;
        }
        Ok(())
    }
}

async fn stored_token(admin: kube::Client, id: &str) -> anyhow::Result<Option<String>> {
    let secrets = kube::Api::<Secret>::namespaced(admin, "kube-system");
    let found = secrets.get_opt(&bootstrap_token::name(id)).await;
    let found = found.context("cannot read the token of agents")?;
    Ok(found.map(|found| format!("{id}.{}", bootstrap_token::field(&found, "token-secret"))))
}
