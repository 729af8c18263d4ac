//! One `kms` entry of an EncryptionConfiguration, with the secrets that its plug-in has handed out.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use apiserver_core::cache::Remake;
use apiserver_core::encryption::MARK;
use apiserver_external::config_file::file::require;
use bytes::Bytes;
use objects::fields::{map, text, text_or};
use prost::Message;
use serde_json::Value;
use tokio::time::Instant;

use super::envelope::{Envelope, Secret};
use super::plugin::{Error, Plugin};

/// Time for which writes go on after the plug-in last confirmed its key, as upstream.
const SEED_LIFETIME: Duration = Duration::from_secs(180);
/// Decrypted secrets that are kept; each start of a server makes one. A full cache is emptied.
const MAX_SECRETS: usize = 4096;
const FIELDS: [&str; 4] = ["apiVersion", "name", "endpoint", "timeout"];

pub struct Kms {
    pub prefix: String,
    plugin: Plugin,
    state: Mutex<State>,
}

struct Seed {
    secret: Secret,
    envelope: Envelope,
}

#[derive(Default)]
struct State {
    /// The seed for writes, and the time of its key's last confirmation.
    writing: Option<(Arc<Seed>, Instant)>,
    /// By their envelopes without data.
    secrets: HashMap<Envelope, Secret>,
    failure: Option<Error>,
}

impl Kms {
    pub fn parse(fields: &Value) -> Result<Self, String> {
        require(
            text(fields, "apiVersion") == "v2",
            "kms.apiVersion: v2 is expected; migrate from KMS v1 with kube-apiserver first",
        )?;
        for (field, value) in map(fields, "").into_iter().flatten() {
            let is_known = FIELDS.contains(&field.as_str()) && value.is_string();
            require(
                is_known,
                &format!("kms.{field}: texts for {} are expected", FIELDS.join(", ")),
            )?;
        }
        let (name, endpoint) = (text(fields, "name"), text(fields, "endpoint").to_owned());
        require(
            !name.is_empty() && !name.contains(':'),
            "kms.name: a text without a colon is needed",
        )?;
        require(endpoint.starts_with("unix:///"), "kms.endpoint: unix:///PATH is expected")?;
        let timeout = base::duration::parse(text_or(fields, "timeout", "3s"))
            .ok()
            .filter(|timeout| !timeout.is_zero())
            .ok_or("kms.timeout: a duration such as 3s is expected")?;
        let (prefix, plugin) = (format!("{MARK}kms:v2:{name}:"), Plugin { endpoint, timeout });
        Ok(Self { prefix, plugin, state: Mutex::default() })
    }

    pub async fn seal(&self, place: &[u8], plain: &[u8]) -> Result<Vec<u8>, Error> {
        let writing = self.state().writing.clone();
        let seed = match writing {
            Some((seed, confirmed)) if confirmed.elapsed() < SEED_LIFETIME => seed,
            _ => self.confirm_seed().await?,
        };
        Ok([self.prefix.as_bytes(), &seed.envelope.seal(&seed.secret, place, plain)].concat())
    }

    /// `None` for a value of another provider, or a damaged one.
    pub async fn open(&self, place: &[u8], stored: &[u8]) -> Result<Option<Vec<u8>>, Error> {
        let Some(mut envelope) = self.envelope(stored) else { return Ok(None) };
        let data = std::mem::take(&mut envelope.data);
        let known = self.state().secrets.get(&envelope).copied();
        let secret = match known {
            Some(secret) => secret,
            None => self
                .plugin
                .decrypt(&envelope)
                .await
                .inspect(|secret| self.remember(&envelope, *secret))?,
        };
        Ok(envelope.open(&secret, place, &data))
    }

    /// Opens a value again without the plug-in; `None` unless its secret is known.
    pub fn reopener(&self, place: Vec<u8>, stored: &Bytes) -> Option<Remake> {
        let known = Envelope { data: Vec::new(), ..self.envelope(stored)? };
        let secret = *self.state().secrets.get(&known)?;
        let start = self.prefix.len();
        Some(Arc::new(move |stored| {
            let envelope = Envelope::decode(&stored[start..]).ok()?;
            envelope.open(&secret, &place, &envelope.data).map(Bytes::from)
        }))
    }

    /// True if the plug-in has another key by now than the one that wrote this value.
    pub fn is_stale(&self, stored: &[u8]) -> bool {
        let both = self.envelope(stored).zip(self.state().writing.clone());
        both.is_some_and(|(stored, (seed, _))| stored.key_id != seed.envelope.key_id)
    }

    /// Asks the plug-in for its health, and returns the ID of its key.
    pub async fn probe(&self) -> Result<String, Error> {
        let seed = self.confirm_seed().await;
        self.state().failure = seed.as_ref().err().cloned();
        Ok(seed?.envelope.key_id.clone())
    }

    /// The error of the last probe.
    pub fn failure(&self) -> Option<Error> {
        self.state().failure.clone()
    }

    async fn confirm_seed(&self) -> Result<Arc<Seed>, Error> {
        let key_id = self.plugin.status().await?;
        let writing = self.state().writing.clone();
        let seed = match writing {
            Some((seed, _)) if seed.envelope.key_id == key_id => seed,
            _ => {
                let secret = rand::random();
                let envelope = self.plugin.encrypt(&secret, &key_id).await?;
                self.remember(&envelope, secret);
                Arc::new(Seed { secret, envelope })
            }
        };
        self.state().writing = Some((seed.clone(), Instant::now()));
        Ok(seed)
    }

    fn remember(&self, envelope: &Envelope, secret: Secret) {
        let secrets = &mut self.state().secrets;
        if secrets.len() >= MAX_SECRETS {
            secrets.clear();
        }
        secrets.insert(envelope.clone(), secret);
    }

    fn envelope(&self, stored: &[u8]) -> Option<Envelope> {
        Envelope::decode(stored.strip_prefix(self.prefix.as_bytes())?).ok()
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
