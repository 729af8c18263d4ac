//! The images of a backup.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use anyhow::Context;
use container_runtime::image::{Blob, HELLO_REFERENCE, ImageRecord, Store};
use image_registry::prune::visit_names;
use kubelet_lite::volume::transfer::Archive;
use local::data_dir::{self, IMAGES};
use local::progress::Progress;

use super::contents::{Contents, REGISTRY};
use super::manifest::DATA;
use super::pull_records;

const FAILURE: &str = "cannot back up the images; --no-images leaves them out";
/// The folders of the objects that run images, or may do so later or after a rollback.
const WORKLOADS: [&str; 9] = [
    "controllerrevisions",
    "controllers",
    "cronjobs",
    "daemonsets",
    "deployments",
    "jobs",
    "pods",
    "replicasets",
    "statefulsets",
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Selection {
    None,
    /// Those that workloads use and that no registry has.
    Own,
    All,
}

/// The images that a backup is to hold.
#[derive(Default)]
pub struct Images {
    data_dir: PathBuf,
    records: Vec<ImageRecord>,
    bytes: u64,
}

impl Images {
    /// `contents` is `None` if the snapshot's objects cannot be read. All images that no registry has are then taken.
    pub fn plan(
        data_dir: &Path,
        contents: Option<&Contents>,
        selection: Selection,
    ) -> anyhow::Result<Self> {
        let path = data_dir::images_path(data_dir);
        // Opening a store would create it.
        if selection == Selection::None || !path.try_exists().context(FAILURE)? {
            return Ok(Self::default());
        }
        let store = Store::open(path).context(FAILURE)?;
        let mut records = store.list().context(FAILURE)?;
        if selection == Selection::Own {
            // The objects are read only if an image depends on them.
            let readable = contents.filter(|_| records.iter().any(is_own));
            // A KMS may have their key.
            if let Some(Ok(names)) = readable.map(names_in_workloads) {
                records = store.list_named(&names).context(FAILURE)?;
            }
            records.retain(is_own);
        }
        Ok(Self { data_dir: data_dir.to_owned(), bytes: store.copy_bytes(&records), records })
    }

    pub fn is_empty(&self) -> bool {
        self.records.is_empty()
    }

    /// The bytes that [`Self::write`] adds, without headers and records.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Adds all that the images need, wherever it lies, and the records of who may use them.
    pub fn write(&self, archive: &mut Archive<'_>, progress: &Progress) -> anyhow::Result<()> {
        if self.is_empty() {
            return Ok(());
        }
        let store = Store::open(data_dir::images_path(&self.data_dir)).context(FAILURE)?;
        let within = Path::new(DATA).join(IMAGES);
        let add =
            |name: &str, blob: Blob| archive.add_content(&within.join(name), blob.length, blob);
        let damaged = store.visit_copy(&self.records, add).context("cannot back up the images")?;
        for image in damaged {
            let name = image.references.first().unwrap_or(&image.id);
            progress.suspend(|| {
                eprintln!(
                    "warning: the backup lacks {name}, which is damaged; pull or import it again"
                );
            });
        }
        pull_records::add(archive, &self.data_dir)
    }
}

/// True if neither a registry nor the binary can bring the image back.
fn is_own(image: &ImageRecord) -> bool {
    !image.is_pulled && image.references != [HELLO_REFERENCE]
}

/// Every text of the workloads that may name an image.
fn names_in_workloads(contents: &Contents) -> anyhow::Result<BTreeSet<String>> {
    let mut names = BTreeSet::new();
    for folder in WORKLOADS {
        contents.scan(&format!("{REGISTRY}/{folder}/"), &mut |key, stored| {
            visit_names(&contents.decode(key, stored)?, &mut |name| {
                names.insert(name.to_owned());
            });
            Ok(())
        })?;
    }
    Ok(names)
}

#[cfg(test)]
mod tests {
    use local::files;
    use serde_json::json;

    use super::*;

    #[test]
    fn without_the_objects_all_images_that_no_registry_has_are_taken() -> anyhow::Result<()> {
        let directory = tempfile::tempdir()?;
        let path = data_dir::images_path(directory.path());
        assert!(Images::plan(directory.path(), None, Selection::All)?.is_empty());
        assert!(!path.exists());

        let image = |id: &str, tags: &[&str], is_pulled: bool| {
            json!({"id": id, "references": tags, "digests": [], "size_bytes": 0, "manifest": "",
                "layers": [], "is_pulled": is_pulled})
        };
        let index = json!({"images": [
            image("built", &["a.test/a:1"], false),
            image("pulled", &["b.test/b:1"], true),
            image("hello", &[HELLO_REFERENCE], false),
            image("renamed", &[HELLO_REFERENCE, "z.test/z:1"], false),
        ]});
        files::private_directory(&path)?;
        std::fs::write(path.join("index.json"), index.to_string())?;
        for (selection, expected) in [
            (Selection::None, ""),
            (Selection::Own, "built renamed"),
            (Selection::All, "built pulled hello renamed"),
        ] {
            let records = Images::plan(directory.path(), None, selection)?.records;
            let ids: Vec<String> = records.into_iter().map(|record| record.id).collect();
            assert_eq!(ids.join(" "), expected);
        }
        Ok(())
    }
}
