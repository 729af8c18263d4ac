//! The task that changes the keys in use. It takes up an edited file once that reads all that is stored or still
//! written, and rewrites the objects once all servers write with the same providers.

use std::sync::Arc;
use std::time::Duration;

use apiserver_core::journal::Journal;
use futures::future::join_all;

use super::Encrypted;
use super::keys::Keys;
use super::kms::Kms;
use super::rewrite::ChangeError;
use super::servers::Servers;
use super::table::{Choice, Table};

/// Interval of checks of a file that is reloaded, and of the servers that this one waits for.
const TICK: Duration = Duration::from_secs(1);
/// Ticks between retries, and between probes of KMS plug-ins.
const TICKS_PER_ROUND: u32 = 10;

pub struct Rotation {
    /// `None` without encryption, which the other servers have to know too.
    layer: Option<Encrypted>,
    /// `None` unless this is one of a cluster's servers.
    servers: Option<Servers>,
    journal: Arc<Journal>,
    /// The key IDs of the plug-ins at the last rewrite. `None` while a rewrite is due.
    rewritten: Option<Vec<String>>,
}

impl Rotation {
    /// Chooses the providers to write with, so it has to precede the first write of an object.
    pub async fn start(
        layer: Option<Encrypted>,
        servers: Option<Servers>,
        journal: Arc<Journal>,
    ) -> Result<Self, ChangeError> {
        if let Some(servers) = &servers {
            let keys = layer.as_ref().map(|layer| layer.encryption.keys()).unwrap_or_default();
            let choice = servers.agree_at_start(&Table::from_keys(&keys)).await?;
            if let Some(layer) = &layer {
                layer.encryption.set_keys(keys, &choice);
                layer.encryption.set_notice(choice.waiting);
            }
        }
        Ok(Self { layer, servers, journal, rewritten: None })
    }

    /// Takes back the report of keys that have turned out not to read the store.
    pub async fn abandon(self) {
        if let Some(servers) = &self.servers {
            servers.withdraw().await;
        }
    }

    /// Returns once nothing can change any more.
    pub async fn run(mut self) {
        let Some(layer) = self.layer.clone() else {
            while self.agree(&Keys::default()).await.is_err() {
                tokio::time::sleep(TICK * TICKS_PER_ROUND).await;
            }
            return;
        };
        let encryption = &layer.encryption;
        loop {
            let configured = encryption.configured();
            let is_fixed =
                !encryption.reloads && configured.plugins().is_empty() && self.servers.is_none();
            let ticks = match self.round(&layer, &configured).await {
                Ok(_) if is_fixed => return,
                Ok(ticks) => ticks,
                Err(ChangeError::Raced) => 1,
                Err(error) => {
                    tracing::warn!(%error, "objects with a former key may remain");
                    TICKS_PER_ROUND
                }
            };
            for _ in 0..ticks {
                tokio::time::sleep(TICK).await;
                if !Arc::ptr_eq(&configured, &encryption.configured()) {
                    break;
                }
            }
        }
    }

    /// Returns the number of ticks until the next round.
    async fn round(
        &mut self,
        layer: &Encrypted,
        configured: &Arc<Keys>,
    ) -> Result<u32, ChangeError> {
        let encryption = &layer.encryption;
        let refusal = match self.reload(layer, configured).await {
            Ok(()) => None,
            Err(error @ (ChangeError::Raced | ChangeError::Store(_))) => return Err(error),
            Err(error) => Some(format!("the former encryption keys stay in use: {error}")),
        };
        let keys = encryption.keys();
        let probes: Vec<_> = keys.plugins().into_iter().map(Kms::probe).collect();
        let probed = join_all(probes).await;
        let waiting = match self.agree(&keys).await {
            Ok(choice) => {
                encryption.set_keys(keys.clone(), &choice);
                choice.waiting
            }
            Err(ChangeError::Refused(refusal)) => Some(refusal.to_string()),
            Err(error) => return Err(error),
        };
        encryption.set_notice(refusal.clone().or_else(|| waiting.clone()));
        encryption.save_last_good();
        let ids = probed.into_iter().collect::<Result<Vec<_>, _>>()?;
        if waiting.is_some() {
            self.rewritten = None;
            // The check of a refused file may read all objects.
            return Ok(if refusal.is_some() { TICKS_PER_ROUND } else { 1 });
        }
        if refusal.is_some() {
            // A late write with a former key may be the cause. The line below would pass for the file's acceptance.
            layer.rewrite(&keys, &self.journal).await?;
        } else if self.rewritten.as_ref() != Some(&ids) {
            let rewritten = layer.rewrite(&keys, &self.journal).await?;
            tracing::info!(
                rewritten,
                "all objects are stored with their first encryption provider"
            );
            self.rewritten = Some(ids);
        }
        Ok(TICKS_PER_ROUND)
    }

    /// Puts the file's keys to use, if they have changed.
    async fn reload(&mut self, layer: &Encrypted, new: &Arc<Keys>) -> Result<(), ChangeError> {
        if Arc::ptr_eq(new, &layer.encryption.keys()) {
            return Ok(());
        }
        let in_use = layer.encryption.table();
        let table = Table::from_keys(new);
        table.check_reads("this server", &in_use)?;
        // The name of a plug-in does not tell which keys it has.
        if !table.has_all_of(&in_use) || !new.plugins().is_empty() {
            layer.check_stored(new, &self.journal).await?;
        }
        let choice = self.agree(new).await?;
        layer.encryption.set_keys(new.clone(), &choice);
        layer.encryption.save_last_good();
        self.rewritten = None;
        Ok(())
    }

    async fn agree(&self, keys: &Keys) -> Result<Choice, ChangeError> {
        let table = Table::from_keys(keys);
        match &self.servers {
            Some(servers) => servers.agree(&table).await,
            None => Ok(Choice { table, waiting: None }),
        }
    }
}
