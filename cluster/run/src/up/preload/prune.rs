//! The deletion of objects that have left their file in the folder of `--manifests`.
//!
//! Each server keeps its own list of what its files have applied, so another's folder changes nothing here. The
//! objects of a file that is removed, hidden or emptied stay.

use std::collections::{BTreeMap, HashSet};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use kubelet_lite::rest;
use local::data_dir::Entry;
use local::files;
use objects::fields::{text, text_or};
use run_admin::manifests::locate;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// Time for which a file has to stay the same, so that one that is still being written costs nothing.
const SETTLING: Duration = Duration::from_secs(20);
/// Kinds whose deletion takes data along.
const KEPT: [&str; 5] = [
    "CustomResourceDefinition",
    "HelmChart",
    "Namespace",
    "PersistentVolume",
    "PersistentVolumeClaim",
];

#[derive(Clone, Debug, PartialEq, Eq, Hash, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Name {
    api_version: String,
    kind: String,
    namespace: String,
    name: String,
}

impl Name {
    pub fn of(object: &Value) -> Self {
        let [api_version, kind, name] =
            ["apiVersion", "kind", "metadata.name"].map(|path| text(object, path).to_owned());
        Self {
            api_version,
            kind,
            namespace: text_or(object, "metadata.namespace", "default").to_owned(),
            name,
        }
    }

    /// The same under each version of its group.
    fn identity(&self) -> [&str; 4] {
        [
            self.api_version.rsplit_once('/').unwrap_or_default().0,
            &self.kind,
            &self.namespace,
            &self.name,
        ]
    }

    async fn path(&self, client: &kube::Client) -> kube::Result<Option<String>> {
        let list = locate(client, &self.api_version, &self.kind, &self.namespace).await?;
        Ok(list.map(|list| format!("{list}/{}", self.name)))
    }
}

pub struct Content<'a> {
    pub file: &'a Path,
    pub names: &'a [Name],
    pub read: Instant,
    pub is_pruned: bool,
}

#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
struct Applied {
    #[serde(flatten)]
    name: Name,
    uid: String,
}

type Inventory = BTreeMap<PathBuf, Vec<Applied>>;

pub struct Pruner {
    path: PathBuf,
    inventory: Inventory,
    saved: Inventory,
    /// The reading of each file whose objects the inventory has.
    recorded: BTreeMap<PathBuf, Instant>,
}

impl Pruner {
    /// A damaged list counts as empty, which deletes nothing.
    pub fn open(data_dir: &Path) -> Self {
        let path = Entry::Manifests.at(data_dir);
        let inventory: Inventory = files::read_json(&path).unwrap_or_default();
        Self { path, saved: inventory.clone(), inventory, recorded: BTreeMap::new() }
    }

    pub async fn settle(
        &mut self,
        client: &kube::Client,
        contents: &[Content<'_>],
    ) -> anyhow::Result<()> {
        for content in contents.iter().filter(|one| one.is_pruned) {
            if self.recorded.get(content.file) != Some(&content.read) {
                self.record(client, content).await?;
            }
        }
        for (file, applied) in left(&self.inventory, contents, Instant::now()) {
            delete(client, &file, &applied).await?;
            self.inventory.entry(file).or_default().retain(|other| *other != applied);
        }
        if self.inventory != self.saved {
            files::write(&self.path, files::PRIVATE, &serde_json::to_vec(&self.inventory)?)?;
            self.saved.clone_from(&self.inventory);
        }
        Ok(())
    }

    async fn record(&mut self, client: &kube::Client, content: &Content<'_>) -> kube::Result<()> {
        for name in content.names {
            let Some(path) = name.path(client).await? else { continue };
            let Some(object) = rest::optional::<Value>(client, &path).await? else { continue };
            let uid = text(&object, "metadata.uid").to_owned();
            // An object belongs to the file that has had it last, under its last name.
            for all in self.inventory.values_mut() {
                all.retain(|one| one.uid != uid && one.name != *name);
            }
            self.inventory
                .entry(content.file.to_owned())
                .or_default()
                .push(Applied { name: name.clone(), uid });
        }
        self.recorded.insert(content.file.to_owned(), content.read);
        Ok(())
    }
}

/// The objects that are in no file any more, each with the settled file that had it.
fn left(inventory: &Inventory, contents: &[Content<'_>], now: Instant) -> Vec<(PathBuf, Applied)> {
    let wanted: HashSet<_> =
        contents.iter().flat_map(|one| one.names).map(Name::identity).collect();
    let is_settled =
        |one: &&Content| one.is_pruned && !one.names.is_empty() && now >= one.read + SETTLING;
    let known =
        contents.iter().filter(is_settled).filter_map(|one| inventory.get_key_value(one.file));
    let all = known.flat_map(|(file, all)| all.iter().map(move |applied| (file, applied)));
    all.filter(|(_, one)| !wanted.contains(&one.name.identity()))
        .map(|(file, one)| (file.clone(), one.clone()))
        .collect()
}

async fn delete(
    client: &kube::Client,
    file: &Path,
    Applied { name, uid }: &Applied,
) -> kube::Result<()> {
    let subject = format!("{} {} has left {}", name.kind, name.name, file.display());
    if KEPT.contains(&name.kind.as_str()) {
        tracing::warn!("{subject}, and stays because it may hold data; delete it with kubectl");
    } else if let Some(path) = name.path(client).await? {
        let options = json!({"preconditions": {"uid": uid}, "propagationPolicy": "Background"});
        match rest::delete(client, &path, &options).await {
            Err(error) if matches!(rest::code(&error), Some(404 | 409)) => {}
            deleted => deleted.map(|()| tracing::info!("{subject}, and is deleted"))?,
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_has_left_a_settled_file_for_no_other_goes() {
        let name = |version: &str, name: &str| {
            Name::of(&json!({"apiVersion": version, "kind": "K", "metadata": {"name": name}}))
        };
        let applied = ["stays", "moves", "leaves"]
            .map(|own| Applied { name: name("g/v1", own), uid: own.to_owned() });
        let (inventory, read) = (Inventory::from([("a".into(), applied.to_vec())]), Instant::now());
        let (stays, moves) = ([name("g/v2", "stays")], [name("g/v1", "moves")]);
        for (names, is_pruned, age, expected) in [
            (&stays[..], true, SETTLING, &["leaves"][..]),
            (&stays, true, SETTLING / 2, &[]),
            (&stays, false, SETTLING, &[]),
            (&[], true, SETTLING, &[]),
        ] {
            let other = Content { file: Path::new("b"), names: &moves, read, is_pruned: false };
            let contents = [Content { file: Path::new("a"), names, read, is_pruned }, other];
            let found = left(&inventory, &contents, read + age);
            assert_eq!(Vec::from_iter(found.iter().map(|(_, one)| one.uid.as_str())), expected);
        }
    }
}
