//! Tar files, each unpacked as a layer and imported as an OCI layout or the output of `docker save`.
//! Nothing changes around the directories that are given, and a refused archive adds no image.

use std::fs::{self, File, Permissions};
use std::io::Write;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};

use container_runtime::image::{Store, unpack_layer};
use data_encoding::HEXLOWER;
use serde_json::json;
use sha2::{Digest, Sha256};
use tar::{Builder, EntryType, Header};

pub const FINDINGS: &[&[u8]] = &[];

const ARCHITECTURE: &str = if cfg!(target_arch = "aarch64") { "arm64" } else { "amd64" };

pub fn run(data: &[u8]) -> Option<()> {
    let data = with_checksums(data)?;
    let sandbox = tempfile::tempdir().expect("a temporary directory");
    let home = sandbox.path().join("a/b/c");
    let [root, images, outside, input] =
        ["root", "images", "outside", "input.tar"].map(|name| home.join(name));
    for directory in [&root, &images, &outside] {
        fs::create_dir_all(directory).expect("a directory");
    }
    fs::write(outside.join("marker"), "whole").expect("a file");
    fs::write(&input, &data).expect("a file");
    let surroundings = || describe(sandbox.path(), &[&root, &images]);
    let before = surroundings();

    // The second round meets the links and files of the first, as an upper layer does.
    let unpack = || unpack_layer(File::open(&input).expect("the input"), &root).ok();
    let (diff_id, _) = (unpack(), unpack());
    // No compressed format begins with such a letter.
    if let Some(diff_id) = &diff_id
        && data.first().is_some_and(u8::is_ascii_lowercase)
    {
        assert_eq!(*diff_id, digest(&data));
    }
    let store = Store::open(&images).expect("a store");
    let imported = store.import(&input, |_| ()).unwrap_or_default();
    assert_eq!(store.list().expect("the index is read").is_empty(), imported.is_empty());

    assert_eq!(surroundings(), before);
    allow_removal(sandbox.path());
    // An archive is a valid layer too, so it counts only if it is imported.
    let is_archive =
        ["index.json", "manifest.json"].iter().any(|name| data.starts_with(name.as_bytes()));
    (!imported.is_empty() || diff_id.is_some() && !is_archive).then_some(())
}

/// Mends the checksums of headers, which would stop nearly every mutation. `None` for large sparse
/// files: they are within the product's limits, and would fill the disk.
fn with_checksums(data: &[u8]) -> Option<Vec<u8>> {
    if data.windows(10).any(|bytes| bytes == b"GNU.sparse") {
        return None;
    }
    let mut data = data.to_vec();
    for block in data.as_chunks_mut::<512>().0 {
        if !block[257..].starts_with(b"ustar") {
            continue;
        }
        if block[156] == b'S' && !block[483..].starts_with(b"000000") {
            return None;
        }
        let mut header = Header::from_byte_slice(&block[..]).clone();
        header.set_cksum();
        *block = *header.as_bytes();
    }
    Some(data)
}

/// A line for each path at and below `path`, except for the trees `without`.
fn describe(path: &Path, without: &[&PathBuf]) -> Vec<String> {
    let found = path.symlink_metadata().expect("metadata");
    let facts = (found.mode(), found.uid(), found.nlink(), found.len(), found.modified().ok());
    let mut lines = vec![format!("{}: {facts:?}", path.display())];
    for child in children(path).iter().filter(|child| !without.contains(child)) {
        lines.extend(describe(child, without));
    }
    lines
}

/// Layers can have directories that their owner may not enter.
fn allow_removal(path: &Path) {
    if is_directory(path) {
        let _ = fs::set_permissions(path, Permissions::from_mode(0o700));
        children(path).iter().for_each(|child| allow_removal(child));
    }
}

fn is_directory(path: &Path) -> bool {
    path.symlink_metadata().is_ok_and(|found| found.is_dir())
}

fn children(path: &Path) -> Vec<PathBuf> {
    if !is_directory(path) {
        return Vec::new();
    }
    let entries = fs::read_dir(path).into_iter().flatten().flatten();
    let mut paths: Vec<PathBuf> = entries.map(|entry| entry.path()).collect();
    paths.sort();
    paths
}

fn digest(bytes: &[u8]) -> String {
    format!("sha256:{}", HEXLOWER.encode(&Sha256::digest(bytes)))
}

/// Entries of type, path and content. The content of a link is its target.
fn archive(entries: &[(EntryType, &str, &[u8])]) -> Vec<u8> {
    let mut builder = Builder::new(Vec::new());
    for &(kind, path, mut content) in entries {
        let mut header = Header::new_gnu();
        header.set_entry_type(kind);
        header.as_old_mut().name[..path.len()].copy_from_slice(path.as_bytes());
        if kind.is_symlink() || kind.is_hard_link() {
            header.set_link_name_literal(std::mem::take(&mut content)).expect("a short target");
        }
        header.set_mode(0o755);
        header.set_uid(0);
        header.set_gid(0);
        header.set_mtime(1_000_000_000);
        header.set_size(content.len() as u64);
        header.set_cksum();
        builder.append(&header, content).expect("memory");
    }
    builder.into_inner().expect("memory")
}

fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    encoder.write_all(bytes).expect("memory");
    encoder.finish().expect("memory")
}

fn layers() -> [Vec<u8>; 3] {
    use EntryType::{Directory, Fifo, GNULongName, Link, Regular, Symlink, XHeader};
    [
        archive(&[
            (Directory, "etc/", b""),
            (Regular, "etc/a", b"1"),
            (Link, "etc/b", b"etc/a"),
            (Fifo, "pipe", b""),
            (Regular, "etc/.wh.gone", b""),
            (Regular, "etc/.wh..wh..opq", b""),
        ]),
        // Within the root, the link leads to the layer's own `outside`.
        archive(&[
            (Directory, "outside/", b""),
            (Symlink, "link", b"../outside"),
            (Regular, "link/marker", b"changed"),
            (Link, "hard", b"link/marker"),
        ]),
        archive(&[
            (XHeader, "pax", b"12 path=p/q\n13 mtime=1.5\n25 SCHILY.xattr.user.a=b\n"),
            (Regular, "short", b"2"),
            (GNULongName, "././@LongLink", b"long/name\0"),
            (Regular, "long", b"3"),
        ]),
    ]
}

pub fn examples() -> Vec<Vec<u8>> {
    use EntryType::{Regular, Symlink};
    let layer = archive(&[(Regular, "a", b"1")]);
    let packed = gzip(&layer);
    let config = json!({"architecture": ARCHITECTURE, "os": "linux", "config": {"Cmd": ["a"]},
        "rootfs": {"type": "layers", "diff_ids": [digest(&layer)]}})
    .to_string();
    let descriptor = |kind: &str, bytes: &[u8]| {
        json!({"mediaType": format!("application/vnd.oci.image.{kind}"),
            "digest": digest(bytes), "size": bytes.len()})
    };
    let manifest = json!({"schemaVersion": 2,
        "mediaType": "application/vnd.oci.image.manifest.v1+json",
        "config": descriptor("config.v1+json", config.as_bytes()),
        "layers": [descriptor("layer.v1.tar+gzip", &packed)]})
    .to_string();
    let mut named = descriptor("manifest.v1+json", manifest.as_bytes());
    named["annotations"] = json!({"org.opencontainers.image.ref.name": "example.test/a:1"});
    let index = json!({"schemaVersion": 2, "manifests": [named]}).to_string();
    let blob = |bytes: &[u8]| format!("blobs/{}", digest(bytes).replace(':', "/"));
    let layout = archive(&[
        (Regular, "index.json", index.as_bytes()),
        (Regular, "oci-layout", br#"{"imageLayoutVersion":"1.0.0"}"#),
        (Regular, blob(manifest.as_bytes()).as_str(), manifest.as_bytes()),
        (Regular, blob(config.as_bytes()).as_str(), config.as_bytes()),
        (Regular, blob(&packed).as_str(), packed.as_slice()),
    ]);
    let saved = archive(&[
        (Regular, "manifest.json", br#"[{"Config":"c","RepoTags":["a:1"],"Layers":["b/l"]}]"#),
        (Regular, "c", config.as_bytes()),
        (Regular, "a/l", layer.as_slice()),
        (Symlink, "b/l", b"../a/l"),
    ]);
    [gzip(&saved), layout, saved].into_iter().chain(layers()).collect()
}
