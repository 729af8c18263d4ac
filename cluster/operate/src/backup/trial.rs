//! The trial opening of a snapshot with a backup's keys.
//!
//! An apiserver refuses to start with an object that it cannot decrypt. So one is started, without any network,
//! on the encrypted objects alone: the verdict is that of a restored cluster.

use std::collections::BTreeMap;
use std::io;
use std::net::Ipv4Addr;
use std::path::Path;
use std::sync::Arc;

use anyhow::Context;
use apiserver::ApiServer;
use apiserver::access::Encryption;
use local::{files, wait};
use serde_json::{Value, json};
use store::{Embedded, KeyRange, PutRequest, RangeRequest, Store};

/// Objects in one read, which bounds its memory.
pub(super) const PAGE: i64 = 100;

/// A reason for which an undamaged backup does not start a cluster by itself.
#[derive(Debug, thiserror::Error)]
pub enum Fault {
    #[error("it lacks {0}")]
    Missing(String),
    #[error(
        "it lacks the key that decrypts {0}, which belongs in the file of --encryption-provider-config or into pki/encryption.yaml"
    )]
    NoKey(String),
    #[error(
        "{0} is not encrypted, and the EncryptionConfiguration lacks the provider identity, which reads it"
    )]
    NoIdentity(String),
}

/// The part of a store that a check needs.
#[derive(Default)]
pub struct Trial {
    /// The UID of `kube-system`, unless namespaces are encrypted.
    pub uid: Option<String>,
    /// True if there is a PersistentVolume.
    pub has_volumes: bool,
    /// True if all Nodes are known to simulate their pods; `None` if there is no Node.
    pub are_nodes_simulated: Option<bool>,
    prefix: String,
    encrypted: Vec<PutRequest>,
    definitions: Vec<PutRequest>,
    /// One object in clear text of each resource, by its folder. Only the provider `identity` reads them.
    plain: BTreeMap<String, PutRequest>,
    behind_kms: usize,
    /// The key of one object for each name of a KMS provider.
    kms_providers: BTreeMap<String, String>,
}

impl Trial {
    /// Restores the snapshot beside itself, and reads all objects. `prefix` stands for `/registry`.
    pub fn read(snapshot: &Path, prefix: &str) -> anyhow::Result<Self> {
        Self::read_in(snapshot, prefix, files::parent(snapshot))
    }

    /// The same in the directory `scratch`, for a snapshot of the user's.
    pub fn read_in(snapshot: &Path, prefix: &str, scratch: &Path) -> anyhow::Result<Self> {
        let _quiet = tracing::dispatcher::set_default(&tracing::Dispatch::none());
        let directory = tempfile::tempdir_in(scratch)?;
        store::snapshot::restore(snapshot, &directory, Default::default(), &|_| {})?;
        let config = store::Config { data_dir: Some(directory.path().into()), ..unlimited() };
        wait::runtime()?.block_on(async {
            let store = Embedded::open(config).await?;
            let outcome = Self { prefix: prefix.to_owned(), ..Self::default() }.scan(&*store).await;
            store.discard().await;
            outcome
        })
    }

    async fn scan(mut self, store: &dyn Store) -> anyhow::Result<Self> {
        let mut range = KeyRange::prefix(format!("{}/", self.prefix));
        loop {
            let page = store
                .range(RangeRequest { range: range.clone(), limit: PAGE, ..Default::default() })
                .await?;
            for kv in page.kvs {
                range.key = [&kv.key[..], b"\0"].concat().into();
                let key = [b"/registry", &kv.key[self.prefix.len()..]].concat().into();
                self.sort(PutRequest { key, value: kv.value.read()?, ..Default::default() });
            }
            if !page.more {
                return Ok(self);
            }
        }
    }

    fn sort(&mut self, object: PutRequest) {
        let key = String::from_utf8_lossy(&object.key).into_owned();
        self.has_volumes |= key.starts_with("/registry/persistentvolumes/");
        if key.starts_with("/registry/minions/") && self.are_nodes_simulated != Some(false) {
            let node = resources::resource::decode_stored(&object.value);
            self.are_nodes_simulated = Some(node.is_ok_and(|node| diagnosis::is_simulated(&node)));
        }
        if let Some(rest) = object.value.strip_prefix(super::contents::BEHIND_KMS) {
            self.behind_kms += 1;
            // The version comes first.
            let name = rest.split(|byte| *byte == b':').nth(1).unwrap_or_default();
            self.kms_providers.entry(String::from_utf8_lossy(name).into()).or_insert(key);
        } else if apiserver::is_encrypted(&object.value) {
            self.encrypted.push(object);
        } else if object.key.starts_with(b"/registry/apiextensions.k8s.io/") {
            self.definitions.push(object);
        } else if object.key == "/registry/namespaces/kube-system" {
            let namespace = serde_json::from_slice::<Value>(&object.value).ok();
            let namespace = namespace.or_else(|| objects::protobuf::decode(&object.value).ok());
            self.uid =
                namespace.and_then(|found| Some(found["metadata"]["uid"].as_str()?.to_owned()));
        } else {
            self.plain.entry(resource_folder(&key)).or_insert(object);
        }
    }

    /// Decrypts the encrypted objects with the EncryptionConfiguration `keys`.
    pub fn decrypt(mut self, keys: &Path) -> anyhow::Result<()> {
        for (name, key) in &self.kms_providers {
            anyhow::ensure!(has_kms_provider(keys, name), Fault::NoKey(key.clone()));
        }
        if self.behind_kms > 0 {
            eprintln!(
                "note: {} objects are not checked: their key is in the KMS, and in no backup",
                self.behind_kms
            );
        }
        if !keys.exists() {
            let Some(first) = self.encrypted.first() else { return Ok(()) };
            anyhow::bail!(Fault::NoKey(String::from_utf8_lossy(&first.key).into()));
        }
        let _quiet = tracing::dispatcher::set_default(&tracing::Dispatch::none());
        let scratch = files::scratch()?;
        let copy = scratch.path().join(keys.file_name().unwrap_or_default());
        let keys = write_without_kms(keys, &copy, &self.prefix);
        let keys = keys.context("cannot use its encryption keys")?;
        let runtime = wait::runtime()?;
        for object in std::mem::take(&mut self.plain).into_values() {
            if runtime.block_on(keys.reveal(&object.key, object.value.clone()))?.is_none() {
                self.encrypted.push(object);
            }
        }
        if self.encrypted.is_empty() {
            return Ok(());
        }
        // Definitions are slow to load, and only custom resources need them.
        if self.encrypted.iter().all(|object| object.key.starts_with(b"/registry/secrets/")) {
            self.definitions.clear();
        }
        apiserver::set_dialer(|_, _| Box::pin(async { Err(io::ErrorKind::NetworkDown.into()) }));
        runtime.block_on(async {
            let store = Embedded::open(unlimited()).await?;
            let outcome = self.start(store.clone(), keys).await;
            store.shutdown().await;
            outcome
        })
    }

    async fn start(self, store: Arc<dyn Store>, keys: Encryption) -> anyhow::Result<()> {
        for object in self.definitions.into_iter().chain(self.encrypted) {
            store.put(object).await?;
        }
        // Nothing uses the range and the address.
        let address = (Ipv4Addr::new(192, 0, 2, 1), 6443).into();
        let mut config = apiserver::Config::new(store, "10.96.0.0/12".parse()?, address);
        (config.access.encryption, config.shares_store) = (Some(keys), true);
        match ApiServer::new(config).await {
            Err(apiserver::Error::Undecryptable { key, provider }) if provider == "identity" => {
                Err(Fault::NoIdentity(key).into())
            }
            Err(apiserver::Error::Undecryptable { key, .. }) => Err(Fault::NoKey(key).into()),
            started => started.map(drop).context("its objects cannot be decrypted with its keys"),
        }
    }
}

/// The part of a key that names its resource, such as `secrets` or `example.com/widgets`.
fn resource_folder(key: &str) -> String {
    let mut parts = key.split('/').skip(2);
    let first = parts.next().unwrap_or_default();
    if first.contains('.') || first == "services" {
        return format!("{first}/{}", parts.next().unwrap_or_default());
    }
    first.to_owned()
}

fn has_kms_provider(keys: &Path, name: &str) -> bool {
    let text = base::textfile::read(keys).unwrap_or_default();
    let document = findings::parse_yaml::<Value>(&text).unwrap_or_default();
    let entries = document["resources"].as_array().into_iter().flatten();
    let mut providers = entries.filter_map(|entry| entry["providers"].as_array()).flatten();
    providers.any(|provider| provider["kms"]["name"] == name)
}

/// The cluster's own store has accepted these objects, whatever its limits are.
pub(super) fn unlimited() -> store::Config {
    let maintenance = store::maintenance::Settings { quota_bytes: -1, ..Default::default() };
    store::Config { max_request_bytes: usize::MAX, maintenance, ..Default::default() }
}

/// Copies an EncryptionConfiguration and reads the copy. A plug-in runs on the cluster's host, if anywhere.
pub(super) fn write_without_kms(
    file: &Path,
    copy: &Path,
    prefix: &str,
) -> anyhow::Result<Encryption> {
    // The parser's error could quote a key.
    let parsed = findings::parse_yaml::<Value>(&base::textfile::read(file)?).ok();
    let mut document = parsed.context("the file is not YAML")?;
    let entries = document.get_mut("resources").and_then(Value::as_array_mut).into_iter().flatten();
    let providers =
        entries.filter_map(|entry| entry.get_mut("providers")?.as_array_mut()).flatten();
    for provider in providers.filter(|provider| provider.get("kms").is_some()) {
        *provider = json!({"identity": {}});
    }
    std::fs::write(copy, document.to_string())?;
    let mut keys = Encryption::read(copy)?;
    prefix.clone_into(&mut keys.etcd_prefix);
    Ok(keys)
}
