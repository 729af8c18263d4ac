//! Images on their way out of a store: into an archive, to a builder, and into a backup.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io;
use std::path::Path;

use serde_json::{Value, json};

use super::blobs::Blob;
use super::config::OCI_MANIFEST;
use super::error::Error;
use super::index::ImageRecord;
use super::store::Store;

const LAYOUT: &[u8] = br#"{"imageLayoutVersion":"1.0.0"}"#;

impl Store {
    /// Writes the image with all its tags to a new file.
    pub fn export(&self, name: &str, path: &Path) -> Result<(), Error> {
        let image =
            self.find(name)?.ok_or_else(|| Error::NotFound { reference: name.to_owned() })?;
        for digest in image.blobs() {
            if !self.check_blob(digest)? {
                return Err(Error::Damaged { image: name.to_owned() });
            }
        }
        let mut tar = tar::Builder::new(File::create_new(path).map_err(Error::io("create", path))?);
        self.visit_layout(&image, |name, blob| {
            let mut header = tar::Header::new_gnu();
            header.set_mode(0o644);
            header.set_size(blob.length);
            tar.append_data(&mut header, name, blob).map_err(Error::io("write", path))
        })?;
        tar.finish().map_err(Error::io("write", path))
    }

    /// Writes the image as an OCI layout for a reader that verifies it. Blobs
    /// that are files of the store become links.
    pub fn lend_layout(&self, image: &ImageRecord, directory: &Path) -> Result<(), Error> {
        fs::create_dir_all(directory.join("blobs/sha256"))
            .map_err(Error::io("create", directory))?;
        self.visit_layout(image, |name, mut blob| {
            let digest = name.strip_prefix("blobs/").map(|name| name.replace('/', ":"));
            let path = directory.join(name);
            let written = match digest.map(|digest| self.blob_file(&digest)).transpose()?.flatten()
            {
                Some(file) => std::os::unix::fs::symlink(file, &path),
                None => {
                    File::create(&path).and_then(|mut to| io::copy(&mut blob, &mut to)).map(drop)
                }
            };
            written.map_err(Error::io("write", path))
        })
    }

    fn visit_layout(
        &self,
        image: &ImageRecord,
        mut visit: impl FnMut(&str, Blob) -> Result<(), Error>,
    ) -> Result<(), Error> {
        let index = index(&self.document(&image.manifest)?, &image.manifest, &image.references);
        visit("oci-layout", Blob::of_bytes(LAYOUT.to_vec()))?;
        visit("index.json", Blob::of_bytes(index.to_string().into_bytes()))?;
        let digests = BTreeSet::from_iter(image.blobs());
        digests.into_iter().try_for_each(|digest| visit(&place(digest), self.open_blob(digest)?))
    }

    /// The bytes of the blobs that [`Self::visit_copy`] gives for these images.
    pub fn copy_bytes(&self, images: &[ImageRecord]) -> u64 {
        let digests: BTreeSet<&String> = images.iter().flat_map(ImageRecord::blobs).collect();
        digests.into_iter().map(|digest| self.open_blob(digest).map_or(0, |blob| blob.length)).sum()
    }

    /// Gives `visit` the files of a store that has these images and needs no other, each with its path there. Such a
    /// store unpacks layers on use. Returns the images that are left out because they are damaged.
    pub fn visit_copy(
        &self,
        images: &[ImageRecord],
        mut visit: impl FnMut(&str, Blob) -> io::Result<()>,
    ) -> Result<Vec<ImageRecord>, Error> {
        let (mut index, mut damaged) = (self.read_index()?, Vec::new());
        let (mut written, mut broken) = (BTreeSet::new(), BTreeSet::new());
        index.images.clear();
        for image in images {
            for digest in image.blobs() {
                if written.contains(digest) || broken.contains(digest) {
                    continue;
                }
                // A tree is checked first, since nothing can be taken back from a stream.
                if self.blob_file(digest)?.is_none() && !self.check_blob(digest)? {
                    broken.insert(digest.clone());
                    continue;
                }
                let name = place(digest);
                visit(&name, self.open_blob(digest)?).map_err(Error::io("copy", name))?;
                written.insert(digest.clone());
            }
            let is_whole = image.blobs().all(|digest| written.contains(digest));
            if is_whole { &mut index.images } else { &mut damaged }.push(image.clone());
        }
        let text = serde_json::to_vec_pretty(&index).expect("records always encode");
        visit("index.json", Blob::of_bytes(text)).map_err(Error::io("copy", "index.json"))?;
        Ok(damaged)
    }

    /// The digests of the layers that an import need not be given, because they are here and unpacked.
    pub fn unpacked_layers(&self) -> Result<BTreeSet<String>, Error> {
        let (home, mut digests) = (self.home(), BTreeSet::new());
        for image in home.read_index()?.images {
            for (layer, chain_id) in image.layers.iter().zip(super::store::chain_of(&image)) {
                let directory = home.layer_dir(&chain_id)?;
                let is_kept = home.blob_path(&layer.blob)?.exists()
                    || (layer.blob == layer.diff_id && super::blobs::has_recipe(&directory));
                if is_kept && super::damage::is_marked(&directory) {
                    digests.insert(layer.blob.clone());
                }
            }
        }
        Ok(digests)
    }
}

/// A blob's path, in a layout as in a store.
fn place(digest: &str) -> String {
    format!("blobs/{}", digest.replace(':', "/"))
}

fn index(manifest: &[u8], digest: &str, names: &[String]) -> Value {
    let document: Value = serde_json::from_slice(manifest).unwrap_or_default();
    let kind = document["mediaType"].as_str().unwrap_or(OCI_MANIFEST);
    let entry = json!({"mediaType": kind, "digest": digest, "size": manifest.len()});
    let mut entries = vec![entry; names.len().max(1)];
    for (entry, name) in entries.iter_mut().zip(names) {
        entry["annotations"] =
            json!({"io.containerd.image.name": name, "org.opencontainers.image.ref.name": name});
    }
    json!({"schemaVersion": 2, "manifests": entries})
}
