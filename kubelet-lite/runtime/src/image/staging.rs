//! Staging area of the image store: blobs and layers that are not yet part of an image.

use std::fs::{self, File};
use std::path::{Path, PathBuf};

use base::file;
use runtime_contract::Reference;
use serde::Serialize;

use super::config::{ConfigFile, Descriptor, Manifest, OCI_LAYER, parse};
use super::digest;
use super::error::Error;
use super::index::{ImageRecord, Layer};
use super::limits::{check_layers, read_document};
use super::store::{Store, children};
use super::users::User;

/// An image whose content is staged, and the names it is to get.
pub(super) struct Staged {
    pub manifest: Descriptor,
    /// Full names with tags.
    pub names: Vec<String>,
    /// Full names with digests.
    pub digests: Vec<String>,
}

/// A directory of content that no index names yet. Dropped without a commit it leaves nothing.
pub(super) struct Staging<'store> {
    store: &'store Store,
    path: PathBuf,
    /// The repository of a pull, whose downloads count as staged.
    source: Option<&'store Reference>,
    /// The locked directory, by which processes of other PID namespaces know that it is in use.
    _alive: File,
}

impl<'store> Staging<'store> {
    pub(super) fn begin(store: &'store Store) -> Result<Self, Error> {
        // Earlier releases judge by the PID.
        let name = format!("{}.r{:016x}", std::process::id(), rand::random::<u64>());
        let path = store.root().join("tmp").join(name);
        // No sweep must come between the directory and its lock.
        let _lock = store.lock()?;
        let blobs = path.join("blobs");
        fs::create_dir_all(&blobs).map_err(Error::io("create", blobs))?;
        let alive = File::open(&path).map_err(Error::io("open", &path))?;
        alive.lock().map_err(Error::io("lock", &path))?;
        Ok(Self { store, path, source: None, _alive: alive })
    }

    pub(super) fn begin_pull(
        store: &'store Store,
        source: &'store Reference,
    ) -> Result<Self, Error> {
        let mut staging = Self::begin(store)?;
        staging.source = Some(source);
        Ok(staging)
    }

    fn download_path(&self, digest: &str) -> Result<Option<PathBuf>, Error> {
        self.source.map(|source| self.store.download_path(source, digest)).transpose()
    }

    /// A directory for temporary files.
    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    /// True if the directory's process still uses it, or if that cannot be told.
    pub(super) fn is_alive(path: &Path) -> bool {
        let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
        // Earlier releases number their directories, and take no lock.
        if let Some((pid, number)) = name.split_once('.')
            && number.parse::<u64>().is_ok()
        {
            return Path::new("/proc").join(pid).exists();
        }
        match file::optional(File::open(path)) {
            Ok(directory) => directory.is_some_and(|open| open.try_lock_shared().is_err()),
            Err(_) => true,
        }
    }

    /// Moves a file here, under the name of its digest.
    pub(super) fn add_file(&self, file: &Path, media_type: &str) -> Result<Descriptor, Error> {
        let (digest, size) = digest::of_file(file)?;
        let target = self.path.join("blobs").join(digest::hex_of(&digest)?);
        fs::rename(file, &target).map_err(Error::io("move", file))?;
        Ok(descriptor(media_type, digest, size))
    }

    /// Links a layer of the store here, where no removal of its images takes it away. `None` if it is gone, has
    /// another size or cannot be linked.
    pub(super) fn add_stored_layer(&self, digest: String, size: u64) -> Option<Descriptor> {
        let stored = self.store.blob_path(&digest).ok()?;
        let target = self.path.join("blobs").join(stored.file_name()?);
        let is_linked =
            stored.metadata().ok()?.len() == size && fs::hard_link(stored, target).is_ok();
        is_linked.then(|| descriptor(OCI_LAYER, digest, size))
    }

    pub(super) fn store(&self) -> &Store {
        self.store
    }

    pub(super) fn add_bytes(&self, bytes: &[u8], media_type: &str) -> Result<Descriptor, Error> {
        let digest = digest::of_bytes(bytes);
        let target = self.path.join("blobs").join(digest::hex_of(&digest)?);
        // One that is there may be a link to the store's, which must not be truncated.
        if !target.exists() {
            fs::write(&target, bytes).map_err(Error::io("write", &target))?;
        }
        Ok(descriptor(media_type, digest, bytes.len() as u64))
    }

    pub(super) fn add_document(
        &self,
        document: &impl Serialize,
        media_type: &str,
    ) -> Result<Descriptor, Error> {
        let bytes = serde_json::to_vec(document).expect("documents always encode");
        self.add_bytes(&bytes, media_type)
    }

    /// True if this content is staged, downloaded or in the store.
    pub(super) fn has(&self, digest: &str) -> Result<bool, Error> {
        Ok(self.locate(digest)?.exists())
    }

    pub(super) fn read(&self, digest: &str) -> Result<Vec<u8>, Error> {
        read_document(self.open(digest)?, digest)
    }

    /// Looks in the order in which content moves, so that another pull's commit hides nothing.
    pub(super) fn open(&self, digest: &str) -> Result<File, Error> {
        let staged = self.path.join("blobs").join(digest::hex_of(digest)?);
        for path in std::iter::once(staged).chain(self.download_path(digest)?) {
            let opened = file::optional(File::open(&path)).map_err(Error::io("open", &path))?;
            if let Some(opened) = opened {
                return Ok(opened);
            }
        }
        self.store.open_blob(digest)
    }

    fn locate(&self, digest: &str) -> Result<PathBuf, Error> {
        let staged = self.path.join("blobs").join(digest::hex_of(digest)?);
        let mut own = std::iter::once(staged).chain(self.download_path(digest)?);
        own.find(|path| path.exists()).map_or_else(|| self.store.blob_path(digest), Ok)
    }

    /// Unpacks the images and then commits them, so that an image whose layers are refused or do not
    /// fit gets no name. `progress` gets the numbers of an image's layers that are done and in all.
    pub(super) fn install(
        self,
        images: &[Staged],
        mut progress: impl FnMut(usize, usize),
    ) -> Result<Vec<ImageRecord>, Error> {
        let store = self.store;
        let name = self.path.file_name().unwrap_or_default().to_string_lossy().into_owned();
        let user = User::staging(&name);
        let unpacked = images.iter().try_for_each(|image| {
            let image = self.record(image)?;
            store.hold(&image, user)?;
            let open = |digest: &str| self.open(digest);
            let unpacked =
                store.unpack_with(&image, &open, |done| progress(done, image.layers.len()));
            if unpacked.as_ref().is_err_and(|error| !error.is_disk_full()) {
                // The next attempt must not rely on a damaged blob again.
                for layer in &image.layers {
                    store.check_blob(&layer.blob)?;
                }
            }
            unpacked
        });
        let installed = unpacked.and_then(|()| self.commit(images));
        let tidied =
            store.release_where(|other| other == user).and_then(|()| match installed.is_ok() {
                true => Ok(()),
                false => store.remove_unused(),
            });
        if let Err(error) = tidied {
            tracing::warn!(%error, "unused content of images stays");
        }
        installed
    }

    /// Writes the content to disk before an index names it.
    fn sync(&self) -> Result<(), Error> {
        children(&self.path.join("blobs"))?.iter().try_for_each(|blob| {
            File::open(blob).and_then(|file| file.sync_all()).map_err(Error::io("sync", blob))
        })
    }

    /// Moves the content into the store and names the images. A tag that another image had moves.
    pub(super) fn commit(self, images: &[Staged]) -> Result<Vec<ImageRecord>, Error> {
        self.sync()?;
        let lock = self.store.lock()?;
        let records: Vec<ImageRecord> =
            images.iter().map(|image| self.record(image)).collect::<Result<_, _>>()?;
        let blobs = self.store.root().join("blobs/sha256");
        fs::create_dir_all(&blobs).map_err(Error::io("create", &blobs))?;
        for record in &records {
            self.take_downloads(record)?;
        }
        for blob in children(&self.path.join("blobs"))? {
            let name = blob.file_name().expect("a listed file has a name");
            fs::rename(&blob, blobs.join(name)).map_err(Error::io("move", &blob))?;
        }
        for directory in [blobs.as_path(), file::parent(&blobs)] {
            file::sync_directory(directory).map_err(Error::io("sync", directory))?;
        }
        let mut index = self.store.read_index()?;
        let merged = records.into_iter().map(|record| index.add(record)).collect();
        self.store.write_index(&index, &lock)?;
        self.store.sweep(&index, &lock)?;
        Ok(merged)
    }

    fn take_downloads(&self, image: &ImageRecord) -> Result<(), Error> {
        for digest in image.blobs() {
            if let Some(downloaded) = self.download_path(digest)?.filter(|path| path.exists()) {
                fs::rename(&downloaded, self.store.blob_path(digest)?)
                    .map_err(Error::io("move", &downloaded))?;
            }
        }
        Ok(())
    }

    fn record(&self, image: &Staged) -> Result<ImageRecord, Error> {
        let descriptor = &image.manifest;
        let manifest: Manifest = parse(&self.read(&descriptor.digest)?, &descriptor.digest)?;
        let config: ConfigFile = parse(&self.read(&manifest.config.digest)?, "image config")?;
        check_layers(manifest.layers.len(), &descriptor.digest)?;
        let diff_ids = &config.rootfs.diff_ids;
        if diff_ids.len() != manifest.layers.len() {
            return Err(Error::InvalidDocument {
                what: format!("image {}", descriptor.digest),
                reason: format!(
                    "it has {} layers but {} diffIDs",
                    manifest.layers.len(),
                    diff_ids.len()
                ),
            });
        }
        let mut size_bytes = descriptor.size.saturating_add(manifest.config.size);
        let mut layers = vec![];
        for (layer, diff_id) in manifest.layers.iter().zip(diff_ids) {
            if !self.has(&layer.digest)? {
                return Err(Error::MissingBlob {
                    what: format!("image {}", descriptor.digest),
                    digest: layer.digest.clone(),
                });
            }
            digest::hex_of(diff_id)?;
            size_bytes = size_bytes.saturating_add(layer.size);
            layers.push(Layer { blob: layer.digest.clone(), diff_id: diff_id.clone() });
        }
        Ok(ImageRecord {
            id: manifest.config.digest,
            references: image.names.clone(),
            digests: image.digests.clone(),
            size_bytes,
            manifest: descriptor.digest.clone(),
            layers,
            is_replaceable: !image.names.is_empty(),
            is_pulled: self.source.is_some(),
        })
    }
}

impl Drop for Staging<'_> {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.path);
    }
}

fn descriptor(media_type: &str, digest: String, size: u64) -> Descriptor {
    Descriptor { media_type: media_type.to_owned(), digest, size, ..Descriptor::default() }
}
