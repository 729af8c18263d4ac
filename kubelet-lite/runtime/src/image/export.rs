//! An image as an OCI archive, for other runtimes.

use std::fs::{self, File};
use std::path::Path;

use serde_json::{Value, json};

use super::config::OCI_MANIFEST;
use super::error::Error;
use super::store::Store;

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
        let manifest = self.blob_path(&image.manifest)?;
        let manifest = fs::read(&manifest).map_err(Error::io("read", &manifest))?;
        let documents = [
            ("oci-layout", json!({"imageLayoutVersion": "1.0.0"})),
            ("index.json", index(&manifest, &image.manifest, &image.references)),
        ];
        let mut tar = tar::Builder::new(File::create_new(path).map_err(Error::io("create", path))?);
        for (name, document) in documents {
            let (mut header, text) = (tar::Header::new_gnu(), document.to_string());
            header.set_mode(0o644);
            header.set_size(text.len() as u64);
            tar.append_data(&mut header, name, text.as_bytes())
                .map_err(Error::io("write", path))?;
        }
        for digest in image.blobs() {
            let name = format!("blobs/{}", digest.replace(':', "/"));
            tar.append_path_with_name(self.blob_path(digest)?, name)
                .map_err(Error::io("write", path))?;
        }
        tar.finish().map_err(Error::io("write", path))
    }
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
