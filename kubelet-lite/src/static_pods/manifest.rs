//! Manifests of static pods, read from files.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use data_encoding::HEXLOWER;
use objects::decode::{Format, decode};
use objects::fields::{text, text_or};
use serde::Deserialize;
use serde_json::Value;
use sha2::{Digest, Sha256};
use tokio::io::AsyncReadExt;
use tokio::sync::watch;

use crate::pod::references::referenced_by;
use crate::pod::types::Pod;
use crate::runtime::Pipe;
use crate::runtime::host::kernel;

/// Interval of reads without a notification, as upstream: a directory may be replaced as a whole.
const REREAD_INTERVAL: Duration = Duration::from_secs(20);
/// Time for an editor to finish replacing a file.
const SETTLE: Duration = Duration::from_millis(100);

/// The source of a node's static pods.
#[derive(Clone, Debug)]
pub struct StaticPods {
    /// A manifest, or a directory of manifests.
    pub path: PathBuf,
    /// Sets the defaults of a Pod and validates it by the API's rules, after the schema's defaults.
    /// The error is its first fault.
    pub admit: fn(&mut Value) -> Result<(), String>,
}

impl StaticPods {
    /// The manifests at `path`: that file, or the visible files of that directory. None if it is missing.
    pub fn files(path: &Path) -> std::io::Result<Vec<PathBuf>> {
        if path.is_file() {
            return Ok(vec![path.to_owned()]);
        }
        let mut names = base::file::list(path)?;
        names.retain(|name| !name.as_encoded_bytes().starts_with(b"."));
        Ok(names.iter().map(|name| path.join(name)).filter(|file| file.is_file()).collect())
    }
}

#[derive(Clone)]
pub struct Manifest {
    file: PathBuf,
    /// Its uid is a hash of the content, so a changed file is another pod.
    pub pod: Arc<Pod>,
    pub object: Arc<Value>,
}

/// By `namespace/name`.
pub type Manifests = BTreeMap<String, Manifest>;

/// Keeps `manifests` up to date. Never returns.
pub async fn follow(source: &StaticPods, node: &str, manifests: &watch::Sender<Manifests>) {
    loop {
        let changes = notifications(&source.path);
        manifests.send_modify(|known| *known = read(source, node, known));
        let changed = async {
            match changes {
                Ok(mut changes) => changes.read(&mut [0; 1024]).await,
                Err(_) => std::future::pending().await,
            }
        };
        let _ = tokio::time::timeout(REREAD_INTERVAL, changed).await;
        tokio::time::sleep(SETTLE).await;
    }
}

pub fn notifications(path: &Path) -> std::io::Result<Pipe> {
    Pipe::new(kernel::watch(path)?)
}

/// A file with a fault is logged, and its `known` pod goes on running.
pub fn read(source: &StaticPods, node: &str, known: &Manifests) -> Manifests {
    let listed = StaticPods::files(&source.path).inspect_err(|error| {
        tracing::warn!(path = %source.path.display(), %error, "static pods not listed");
    });
    let Ok(files) = listed else { return known.clone() };
    let mut manifests = Manifests::new();
    for file in &files {
        let content = base::textfile::read(file).map_err(|error| error.to_string());
        let parsed = content.and_then(|content| parse(source, file, &content, node));
        let parsed = parsed.inspect_err(
            |error| tracing::warn!(file = %file.display(), error, "invalid static pod"),
        );
        if let Some(manifest) =
            parsed.ok().or_else(|| known.values().find(|old| old.file == *file).cloned())
        {
            manifests.entry(manifest.pod.key()).or_insert(manifest);
        }
    }
    manifests
}

fn parse(source: &StaticPods, file: &Path, content: &str, node: &str) -> Result<Manifest, String> {
    let mut object =
        decode(Format::Yaml, content.as_bytes()).map_err(|error| error.to_string())?.object;
    if (text(&object, "apiVersion"), text(&object, "kind")) != ("v1", "Pod") {
        return Err("expected apiVersion v1 and kind Pod".to_owned());
    }
    complete(&mut object, node)?;
    (source.admit)(&mut object)?;
    let mut pod = Pod::deserialize(&object).map_err(|error| error.to_string())?;
    if !referenced_by(&pod).is_empty()
        || pod.spec.service_account_name.is_some()
        || pod.spec.volumes.iter().any(|volume| volume.is_external() && volume.nfs.is_none())
    {
        return Err(
            "static pods may not reference ConfigMaps, Secrets, claims or accounts".to_owned()
        );
    }
    pod.is_static = true;
    pod.metadata.uid = pod.annotation(HASH).map(str::to_owned);
    Ok(Manifest { file: file.to_owned(), pod: Arc::new(pod), object: Arc::new(object) })
}

const HASH: &str = "kubernetes.io/config.hash";

/// Names the pod, and gives it the schema's defaults.
fn complete(object: &mut Value, node: &str) -> Result<(), String> {
    let schema = objects::schema::lookup("", "v1", "Pod").expect("the table has pods");
    schema.check_types(object).map_err(|error| error.to_string())?;
    let hash = HEXLOWER.encode(&Sha256::digest(format!("{node} {object}"))[..16]);
    object["status"].take();
    object["spec"]["nodeName"] = node.into();
    object["metadata"] = serde_json::json!({
        "name": format!("{}-{node}", text(object, "metadata.name")),
        "namespace": text_or(object, "metadata.namespace", "default"),
        "labels": object["metadata"]["labels"],
        "annotations": object["metadata"]["annotations"],
    });
    object["metadata"]["annotations"][HASH] = hash.into();
    object["metadata"]["annotations"]["kubernetes.io/config.source"] = "file".into();
    objects::object::drop_nulls(object);
    schema.prune(object);
    schema.default(object);
    Ok(())
}
