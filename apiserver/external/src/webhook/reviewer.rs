//! Client of a webhook that answers TokenReviews or SubjectAccessReviews, with a cache of its answers.

use std::collections::HashMap;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use aws_lc_rs::digest::{SHA256, digest};
use base::task::BoxFuture;
use objects::fields::flag;
use serde_json::{Value, json};
use tokio::time::Instant;

use super::kubeconfig;
use crate::config_file::FileError;
use crate::outbound::Webhook;

/// Cached answers, as upstream. A full cache is emptied.
const MAX_CACHED: usize = 8192;
/// Larger answers are not cached.
const MAX_CACHED_BYTES: usize = 16 << 10;

#[derive(Clone, Debug)]
pub struct ReviewSettings {
    pub kubeconfig: PathBuf,
    /// `v1` or `v1beta1`.
    pub version: String,
    pub timeout: Duration,
    /// Lifetimes of positive and of negative answers in the cache.
    pub accepted_ttl: Duration,
    pub refused_ttl: Duration,
}

/// Statuses with their arrival, by the hash of the question, which may hold a token.
type Answers = HashMap<Vec<u8>, (Instant, Arc<Value>)>;

pub struct Reviewer {
    pub settings: ReviewSettings,
    webhook: Webhook,
    answers: Mutex<Answers>,
}

impl Reviewer {
    pub fn open(settings: ReviewSettings) -> Result<Self, FileError> {
        let webhook = kubeconfig::webhook(&settings.kubeconfig)?;
        Ok(Self { settings, webhook, answers: Mutex::default() })
    }

    /// The `status` of the answer. Failures are not cached.
    pub fn review<'a>(
        &'a self,
        group: &'a str,
        kind: &'a str,
        spec: Value,
    ) -> BoxFuture<'a, Result<Arc<Value>, String>> {
        Box::pin(async move {
            let version = format!("{group}/{}", self.settings.version);
            let body = json!({"apiVersion": version, "kind": kind, "metadata": {}, "spec": spec})
                .to_string();
            let key = digest(&SHA256, body.as_bytes()).as_ref().to_vec();
            if let Some(status) = self.cached(&key) {
                return Ok(status);
            }
            let answer = self.webhook.post(None, body.into(), self.settings.timeout).await;
            let answer = answer.map_err(|error| match error {
                // The body may repeat the token.
                crate::outbound::Error::Status { code, .. } => {
                    format!("it answered with status {code}")
                }
                error => error.to_string(),
            })?;
            let mut review: Value = serde_json::from_slice(&answer).unwrap_or_default();
            let status =
                review.get_mut("status").ok_or_else(|| format!("its answer is no {kind}"))?;
            let status = Arc::new(status.take());
            if answer.len() <= MAX_CACHED_BYTES {
                let mut answers = self.answers();
                if answers.len() >= MAX_CACHED {
                    answers.clear();
                }
                answers.insert(key, (Instant::now(), status.clone()));
            }
            Ok(status)
        })
    }

    fn cached(&self, key: &[u8]) -> Option<Arc<Value>> {
        let (arrived, status) = self.answers().get(key).cloned()?;
        let is_accepted = flag(&status, "allowed") || flag(&status, "authenticated");
        let ttl = if is_accepted { self.settings.accepted_ttl } else { self.settings.refused_ttl };
        (arrived.elapsed() < ttl).then_some(status)
    }

    fn answers(&self) -> MutexGuard<'_, Answers> {
        self.answers.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
