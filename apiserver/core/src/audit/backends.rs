//! The policy and the destinations of events.

use std::path::Path;
use std::sync::Arc;

use apiserver_external::config_file::{FileError, file};
use apiserver_external::webhook::kubeconfig;
use tokio_util::sync::CancellationToken;

use super::LogFile;
use super::policy::Policy;
use super::webhook::Batches;

pub struct Audit {
    pub(super) policy: Policy,
    log: Option<LogFile>,
    webhook: Option<Batches>,
}

impl Audit {
    /// `webhook` is a kubeconfig.
    pub fn open(
        policy: &Path,
        log: Option<LogFile>,
        webhook: Option<&Path>,
    ) -> Result<Self, FileError> {
        Self::new(file::read(policy, Policy::parse)?, log, webhook)
    }

    /// The same with the policy of `--hardened`.
    pub fn hardened(log: Option<LogFile>, webhook: Option<&Path>) -> Result<Self, FileError> {
        let policy = Policy::parse(include_str!("hardened.yaml")).expect("a test reads it");
        Self::new(policy, log, webhook)
    }

    fn new(
        policy: Policy,
        log: Option<LogFile>,
        webhook: Option<&Path>,
    ) -> Result<Self, FileError> {
        let webhook = webhook.map(kubeconfig::webhook).transpose()?.map(Batches::new);
        Ok(Self { policy, log, webhook })
    }

    /// `event` is a line of JSON.
    pub(super) fn emit(&self, event: String) {
        if let Some(log) = &self.log {
            log.append(&event);
        }
        if let Some(webhook) = &self.webhook {
            webhook.push(event);
        }
    }

    /// Sends events to the webhook until `stopping`.
    pub async fn run(self: Arc<Self>, stopping: CancellationToken) {
        if let Some(webhook) = &self.webhook {
            webhook.run(stopping).await;
        }
    }
}
