//! Images, archives and stores for tests.

use std::fs;
use std::io::Write;
use std::path::PathBuf;

use container_runtime::image::Store;
use data_encoding::HEXLOWER;
use serde_json::json;
use sha2::{Digest, Sha256};

pub const ARCHITECTURE: &str = if cfg!(target_arch = "aarch64") { "arm64" } else { "amd64" };

pub fn digest(bytes: &[u8]) -> String {
    format!("sha256:{}", HEXLOWER.encode(&Sha256::digest(bytes)))
}

/// A tar of entries: path, and content or `None` for a directory.
pub fn tar(entries: &[(&str, Option<&[u8]>)]) -> Vec<u8> {
    let mut tar = tar::Builder::new(vec![]);
    for (path, content) in entries {
        let mut header = tar::Header::new_gnu();
        header.set_entry_type(match content {
            Some(_) => tar::EntryType::Regular,
            None => tar::EntryType::Directory,
        });
        header.set_mode(if content.is_some() { 0o640 } else { 0o750 });
        header.set_mtime(1_000_000_000);
        raw(&mut tar, header, path, content.unwrap_or_default());
    }
    tar.into_inner().expect("memory")
}

/// Writes a header whatever its path: the builder would refuse the bad ones.
pub fn raw(tar: &mut tar::Builder<Vec<u8>>, mut header: tar::Header, path: &str, content: &[u8]) {
    header.as_old_mut().name[..path.len()].copy_from_slice(path.as_bytes());
    header.set_size(content.len() as u64);
    header.set_uid(u64::from(nix::unistd::geteuid().as_raw()));
    header.set_gid(u64::from(nix::unistd::getegid().as_raw()));
    header.set_cksum();
    tar.append(&header, content).expect("memory");
}

pub fn file(tar: &mut tar::Builder<Vec<u8>>, path: &str, content: &[u8]) {
    let mut header = tar::Header::new_gnu();
    header.set_entry_type(tar::EntryType::Regular);
    header.set_mode(0o644);
    raw(tar, header, path, content);
}

pub fn link(tar: &mut tar::Builder<Vec<u8>>, kind: tar::EntryType, path: &str, target: &str) {
    let mut header = tar::Header::new_gnu();
    header.set_entry_type(kind);
    header.set_mode(0o777);
    header.as_old_mut().linkname[..target.len()].copy_from_slice(target.as_bytes());
    raw(tar, header, path, &[]);
}

pub fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = flate2::write::GzEncoder::new(vec![], flate2::Compression::fast());
    encoder.write_all(bytes).expect("memory");
    encoder.finish().expect("memory")
}

/// An image's documents, with all its blobs.
pub struct TestImage {
    pub blobs: Vec<Vec<u8>>,
    pub manifest: Vec<u8>,
    pub config: Vec<u8>,
}

pub fn image(architecture: &str, layers: &[Vec<u8>], stored: &[Vec<u8>]) -> TestImage {
    let diff_ids: Vec<String> = layers.iter().map(|layer| digest(layer)).collect();
    let config = json!({
        "architecture": architecture, "os": "linux",
        "config": { "User": "web", "Cmd": ["serve"], "Entrypoint": null, "StopSignal": "SIGQUIT" },
        "rootfs": { "type": "layers", "diff_ids": diff_ids },
    });
    let config = serde_json::to_vec(&config).unwrap();
    let descriptor = |kind: &str, bytes: &[u8]| json!({ "mediaType": kind, "digest": digest(bytes), "size": bytes.len() });
    let manifest = json!({
        "schemaVersion": 2,
        "mediaType": "application/vnd.oci.image.manifest.v1+json",
        "config": descriptor("application/vnd.oci.image.config.v1+json", &config),
        "layers": stored.iter()
            .map(|layer| descriptor("application/vnd.oci.image.layer.v1.tar+gzip", layer))
            .collect::<Vec<_>>(),
    });
    let manifest = serde_json::to_vec(&manifest).unwrap();
    let mut blobs = stored.to_vec();
    blobs.extend([config.clone(), manifest.clone()]);
    TestImage { blobs, manifest, config }
}

pub fn layout(images: &[(&TestImage, serde_json::Value)]) -> Vec<u8> {
    let mut files: Vec<(String, Vec<u8>)> = vec![];
    let mut manifests = vec![];
    for (image, extra) in images {
        for blob in &image.blobs {
            files.push((format!("blobs/sha256/{}", &digest(blob)[7..]), blob.clone()));
        }
        let mut descriptor = json!({
            "mediaType": "application/vnd.oci.image.manifest.v1+json",
            "digest": digest(&image.manifest),
            "size": image.manifest.len(),
        });
        for (key, value) in extra.as_object().expect("an object") {
            descriptor[key] = value.clone();
        }
        manifests.push(descriptor);
    }
    let index = json!({ "schemaVersion": 2, "manifests": manifests });
    files.push(("oci-layout".into(), br#"{"imageLayoutVersion":"1.0.0"}"#.to_vec()));
    files.push(("index.json".into(), serde_json::to_vec(&index).unwrap()));
    let entries: Vec<(&str, Option<&[u8]>)> =
        files.iter().map(|(path, bytes)| (path.as_str(), Some(bytes.as_slice()))).collect();
    tar(&entries)
}

pub fn named(name: &str) -> serde_json::Value {
    json!({ "annotations": { "org.opencontainers.image.ref.name": name } })
}

pub struct TestStore {
    pub store: Store,
    pub directory: tempfile::TempDir,
}

impl TestStore {
    pub fn new() -> Self {
        let directory = tempfile::tempdir().expect("a temporary directory");
        Self { store: Store::open(directory.path().join("images")).unwrap(), directory }
    }

    pub fn file(&self, name: &str, bytes: &[u8]) -> PathBuf {
        let path = self.directory.path().join(name);
        fs::write(&path, bytes).unwrap();
        path
    }

    pub fn names(&self) -> Vec<String> {
        self.store.list().unwrap().into_iter().flat_map(|image| image.references).collect()
    }

    /// Files that the store holds, without its index and lock.
    pub fn content(&self) -> usize {
        let count = |directory: &str| {
            let directory = self.directory.path().join("images").join(directory);
            fs::read_dir(directory).map_or(0, Iterator::count)
        };
        count("blobs/sha256") + count("layers") + count("tmp")
    }
}

pub fn two_layers() -> (Vec<Vec<u8>>, Vec<Vec<u8>>) {
    let base =
        tar(&[("etc/", None), ("etc/passwd", Some(b"web:x:7:8::/:\n")), ("big", Some(b"1"))]);
    let top = tar(&[("etc/motd", Some(b"hello"))]);
    let stored = vec![gzip(&base), top.clone()];
    (vec![base, top], stored)
}
