//! The built-in image `coracle/hello`: a first pod needs no registry.

use std::io::Write;
use std::path::Path;

use super::config::{
    ConfigFile, ImageConfig, Manifest, OCI_CONFIG, OCI_LAYER, OCI_MANIFEST, RootFs,
};
use super::error::Error;
use super::index::ImageRecord;
use super::naming::Naming;
use super::platform::architecture;
use super::staging::{Staged, Staging};
use super::store::Store;

/// The full name of the built-in image.
pub const HELLO_REFERENCE: &str = "docker.io/coracle/hello:1";

/// The program in it, which is also the pause process of every sandbox.
pub const HELLO: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/hello"));

const TOOLS: &str = include_str!("../../hello/tools.txt");

const PASSWD: &[u8] =
    b"root:x:0:0:root:/:/\nhello:x:1000:1000:hello:/:/\nnobody:x:65534:65534:nobody:/:/\n";
const GROUP: &[u8] = b"root:x:0:\nhello:x:1000:\nnobody:x:65534:\n";

/// False if the image is outdated, or if a power cut has left a blob shorter than it was written.
pub(super) fn is_usable(store: &Store, image: &ImageRecord) -> bool {
    let sizes =
        image.blobs().map(|digest| Some(store.blob_path(digest).ok()?.metadata().ok()?.len()));
    sizes.sum::<Option<u64>>() == Some(image.size_bytes)
        && store.check_blob(&image.id).unwrap_or(false)
        && store.config(image).is_ok_and(|config| !is_outdated(&config))
}

/// True for the image of a release whose program had no tools.
fn is_outdated(config: &ImageConfig) -> bool {
    config.entrypoint == ["/hello"] && config.env == ["PATH=/"]
}

/// Adds the image to the store. Its digests depend on the program alone.
pub(super) fn register(store: &Store) -> Result<(), Error> {
    let staging = Staging::begin(store)?;
    let file = staging.path().join("layer");
    write_layer(&file).map_err(Error::io("write", &file))?;
    let layer = staging.add_file(&file, OCI_LAYER)?;
    let config = ConfigFile {
        architecture: architecture().to_owned(),
        os: "linux".to_owned(),
        variant: None,
        config: ImageConfig {
            env: vec!["PATH=/bin:/".to_owned()],
            entrypoint: vec!["/hello".to_owned()],
            working_dir: "/".to_owned(),
            ..ImageConfig::default()
        },
        rootfs: RootFs { kind: "layers".to_owned(), diff_ids: vec![layer.digest.clone()] },
    };
    let config = staging.add_document(&config, OCI_CONFIG)?;
    let manifest = Manifest {
        schema_version: 2,
        media_type: OCI_MANIFEST.to_owned(),
        config,
        layers: vec![layer],
    };
    let manifest = staging.add_document(&manifest, OCI_MANIFEST)?;
    let names = vec![HELLO_REFERENCE.to_owned()];
    staging.commit(&[Staged { manifest, names, digests: vec![] }], &Naming::Import)?;
    // The shared store may have its layer unpacked, which the cluster then has to hold.
    store.give_back(&[]);
    Ok(())
}

fn write_layer(path: &Path) -> std::io::Result<()> {
    let mut tar = tar::Builder::new(std::fs::File::create(path)?);
    for (directory, mode) in [("bin/", 0o755), ("etc/", 0o755), ("tmp/", 0o1777)] {
        append(&mut tar, tar::EntryType::Directory, directory, mode, &[])?;
    }
    append(&mut tar, tar::EntryType::Regular, "etc/passwd", 0o644, PASSWD)?;
    append(&mut tar, tar::EntryType::Regular, "etc/group", 0o644, GROUP)?;
    append(&mut tar, tar::EntryType::Regular, "hello", 0o755, HELLO)?;
    for tool in TOOLS.split_whitespace() {
        tar.append_link(
            &mut header(tar::EntryType::Symlink, 0o777, 0),
            format!("bin/{tool}"),
            "../hello",
        )?;
    }
    tar.into_inner()?.flush()
}

fn append<W: Write>(
    tar: &mut tar::Builder<W>,
    kind: tar::EntryType,
    path: &str,
    mode: u32,
    content: &[u8],
) -> std::io::Result<()> {
    tar.append_data(&mut header(kind, mode, content.len()), path, content)
}

fn header(kind: tar::EntryType, mode: u32, size: usize) -> tar::Header {
    let mut header = tar::Header::new_gnu();
    header.set_entry_type(kind);
    header.set_mode(mode);
    header.set_size(size as u64);
    header.set_mtime(0);
    header
}
