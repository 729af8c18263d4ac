//! Staging area of the image store: blobs and layers that are not yet part of an image.

use std::collections::{HashMap, HashSet};
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};

use base::file;
use runtime_contract::Reference;
use serde::Serialize;

use super::archive::Slice;
use super::blobs::{Blob, has_recipe};
use super::config::{ConfigFile, Descriptor, Manifest, parse};
use super::digest;
use super::error::Error;
use super::index::{ImageRecord, Layer};
use super::limits::{check_layers, read_document};
use super::naming::Naming;
use super::store::{Role, Store, chain_of, children, remove_file};
use super::unpacking::{Blobs, check_diff_id};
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
pub(super) struct Staging {
    store: Store,
    path: PathBuf,
    /// The repository of a pull, whose downloads count as staged.
    source: Option<Reference>,
    known: Mutex<Known>,
    /// The locked directory, by which processes of other PID namespaces know that it is in use.
    _alive: File,
}

#[derive(Default)]
struct Known {
    /// Plain tar archives of layers by their digests, which are verified only as they are unpacked.
    in_place: HashMap<String, Source>,
    /// Layers whose blobs have the content of their diffIDs.
    verified: HashSet<Layer>,
    holds_layers: bool,
}

#[derive(Clone)]
enum Source {
    /// `is_named` tells that the archive has it under its digest.
    Archive { slice: Slice, is_named: bool },
    /// The directory of a layer with a recipe.
    Tree(PathBuf),
}

/// Images whose content is in a store, which keeps that for as long as this value lives.
pub struct Delivery {
    /// For a shared store, with the names of this pull or import alone.
    pub images: Vec<ImageRecord>,
    staging: Staging,
}

impl Delivery {
    /// Names the images in a cluster's store, unless that is where they were installed.
    pub(super) fn name_in(self, store: &Store, how: &Naming) -> Result<Vec<ImageRecord>, Error> {
        let Self { images, staging } = self;
        let named = if staging.store.role == Role::Cluster {
            Ok(images)
        } else {
            // An image gets no name unless its links fit on the disk. Until it has one, another process may remove them.
            let adopted = store.link(&images).and_then(|()| store.adopt(images, how));
            adopted.and_then(|named| store.link(&named).map(|()| named))
        };
        drop(staging);
        store.give_back(&[]); // The builds that these have replaced.
        named
    }
}

impl Staging {
    pub(super) fn begin(store: &Store) -> Result<Self, Error> {
        // Earlier releases judge by the PID.
        let name = format!("{}.r{:016x}", std::process::id(), rand::random::<u64>());
        let path = store.root().join("tmp").join(name);
        // No sweep must come between the directory and its lock.
        let _lock = store.lock()?;
        let blobs = path.join("blobs");
        fs::create_dir_all(&blobs).map_err(Error::io("create", blobs))?;
        let alive = File::open(&path).map_err(Error::io("open", &path))?;
        alive.lock().map_err(Error::io("lock", &path))?;
        let (store, known) = (store.clone(), Mutex::default());
        Ok(Self { store, path, source: None, known, _alive: alive })
    }

    pub(super) fn begin_pull(store: &Store, source: &Reference) -> Result<Self, Error> {
        let mut staging = Self::begin(store)?;
        staging.source = Some(source.clone());
        Ok(staging)
    }

    fn known(&self) -> MutexGuard<'_, Known> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn user(&self) -> User<'_> {
        User::staging(self.path.file_name().and_then(|name| name.to_str()).unwrap_or_default())
    }

    fn hold(&self, chain: &[String]) -> Result<(), Error> {
        self.known().holds_layers = true;
        self.store.hold(chain, self.user())
    }

    fn staged_path(&self, digest: &str) -> Result<PathBuf, Error> {
        Ok(self.path.join("blobs").join(digest::hex_of(digest)?))
    }

    fn download_path(&self, digest: &str) -> Result<Option<PathBuf>, Error> {
        self.source.as_ref().map(|source| self.store.download_path(source, digest)).transpose()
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

    /// Takes a layer that is a plain tar archive where it lies, so that its bytes are written only once, unpacked.
    pub(super) fn add_in_place(&self, digest: &str, slice: Slice, is_named: bool) {
        self.known().in_place.insert(digest.to_owned(), Source::Archive { slice, is_named });
    }

    /// Takes the store's copy of a layer, which no removal of its images then takes away. False if the store does not
    /// have it unpacked and whole, or has it with another size.
    pub(super) fn add_stored_layer(&self, digest: &str, size: u64) -> Result<bool, Error> {
        for image in self.store.read_index()?.images.iter().filter(|one| one.has_blob(digest)) {
            let layers = image.layers.iter().zip(chain_of(image));
            for (layer, chain_id) in layers.filter(|(layer, _)| layer.blob == digest) {
                self.hold(std::slice::from_ref(&chain_id))?;
                let Some(directory) = self.store.whole_layer(&chain_id)? else { continue };
                let (stored, staged) = (self.store.blob_path(digest)?, self.staged_path(digest)?);
                if stored.metadata().is_ok_and(|found| found.len() == size) {
                    return Ok(staged.exists() || fs::hard_link(stored, staged).is_ok());
                }
                if layer.diff_id == digest
                    && Blob::of_layer(&directory).is_ok_and(|blob| blob.length == size)
                {
                    self.known().in_place.insert(digest.to_owned(), Source::Tree(directory));
                    return Ok(true);
                }
            }
        }
        Ok(false)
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
        let mut own = std::iter::once(self.staged_path(digest)?).chain(self.download_path(digest)?);
        let is_in_place = self.known().in_place.contains_key(digest);
        Ok(is_in_place || own.any(|path| path.exists()) || self.store.has_blob(digest)?)
    }

    pub(super) fn read(&self, digest: &str) -> Result<Vec<u8>, Error> {
        read_document(self.open(digest)?, digest)
    }

    /// Unpacks an image, each layer once `proceed` has returned true for the number of those before it.
    pub(super) fn unpack(
        &self,
        image: &ImageRecord,
        proceed: impl FnMut(usize) -> bool,
    ) -> Result<(), Error> {
        self.hold(&chain_of(image))?;
        let unpacked = self.store.unpack_with(image, self, proceed);
        if unpacked.as_ref().is_err_and(|error| !error.is_disk_full()) {
            // The next attempt must not rely on a damaged blob again.
            for layer in &image.layers {
                self.store.check_blob(&layer.blob)?;
            }
        }
        unpacked
    }

    /// Unpacks the images and then commits them, so that an image whose layers are refused or do not
    /// fit gets no name. `progress` gets the numbers of an image's layers that are done and in all.
    pub(super) fn install(
        self,
        images: &[Staged],
        how: &Naming,
        mut progress: impl FnMut(usize, usize),
    ) -> Result<Delivery, Error> {
        let unpacked = images.iter().try_for_each(|image| {
            let image = self.record(image)?;
            let total = image.layers.len();
            self.require_blobs(&image)?;
            let proceed = |done| {
                progress(done, total);
                true
            };
            self.unpack(&image, proceed).map(|()| progress(total, total))
        });
        match unpacked.and_then(|()| self.commit(images, how)) {
            Ok(images) => Ok(Delivery { images, staging: self }),
            Err(error) => Err(self.abandon(error)),
        }
    }

    /// Removes what was unpacked in vain, and hands the reason back.
    pub(super) fn abandon(self, reason: Error) -> Error {
        let store = self.store.clone();
        drop(self);
        if let Err(error) = store.remove_unused() {
            tracing::warn!(%error, "unused content of images stays");
        }
        reason
    }

    /// Writes the content to disk before an index names it.
    fn sync(&self) -> Result<(), Error> {
        children(&self.path.join("blobs"))?.iter().try_for_each(|blob| {
            File::open(blob).and_then(|file| file.sync_all()).map_err(Error::io("sync", blob))
        })
    }

    /// Moves the content into the store and names the images. A tag that another image had moves.
    pub(super) fn commit(
        &self,
        images: &[Staged],
        how: &Naming,
    ) -> Result<Vec<ImageRecord>, Error> {
        let records: Vec<ImageRecord> =
            images.iter().map(|image| self.record(image)).collect::<Result<_, _>>()?;
        let in_trees = self.settle_layers(&records)?;
        self.sync()?;
        let lock = self.store.lock()?;
        let blobs = self.store.root().join("blobs/sha256");
        fs::create_dir_all(&blobs).map_err(Error::io("create", &blobs))?;
        for record in &records {
            self.require_blobs(record)?;
        }
        for digest in records.iter().flat_map(ImageRecord::blobs) {
            match self.download_path(digest)?.filter(|path| path.exists()) {
                Some(downloaded) if in_trees.contains(digest) => remove_file(&downloaded)?,
                Some(downloaded) => fs::rename(&downloaded, self.store.blob_path(digest)?)
                    .map_err(Error::io("move", &downloaded))?,
                None => {}
            }
        }
        for blob in children(&self.path.join("blobs"))? {
            let name = blob.file_name().expect("a listed file has a name");
            fs::rename(&blob, blobs.join(name)).map_err(Error::io("move", &blob))?;
        }
        for directory in [blobs.as_path(), file::parent(&blobs)] {
            file::sync_directory(directory).map_err(Error::io("sync", directory))?;
        }
        let mut index = self.store.read_index()?;
        if self.store.role == Role::Shared {
            // An image that has lost its names here may have them in a cluster, so only a trim removes any.
            records.iter().for_each(|record| drop(index.add_keeping_nameless(record.clone())));
            return self.store.write_index(&index, &lock).map(|()| records);
        }
        let named = records.into_iter().map(|record| index.name(record, how));
        let named = named.collect::<Result<_, _>>()?;
        self.store.write_index(&index, &lock)?;
        self.store.sweep(&index, &lock)?;
        Ok(named)
    }

    /// Returns the blobs that their trees can stand in for, and stages a copy of the others that lie in place.
    fn settle_layers(&self, images: &[ImageRecord]) -> Result<HashSet<String>, Error> {
        let (mut in_trees, mut needed) = (HashSet::new(), HashSet::new());
        for image in images {
            for (layer, chain_id) in image.layers.iter().zip(chain_of(image)) {
                let has_tree = layer.blob == layer.diff_id
                    && self.store.whole_layer(&chain_id)?.is_some_and(|whole| has_recipe(&whole));
                if has_tree { &mut in_trees } else { &mut needed }.insert(layer.blob.clone());
            }
        }
        for digest in &needed {
            in_trees.remove(digest);
            let path = self.staged_path(digest)?;
            // One that is there may be a link to the store's, which must not be truncated.
            if self.known().in_place.contains_key(digest) && !path.exists() {
                let mut blob = self.open(digest)?;
                let copied =
                    File::create(&path).and_then(|mut copy| io::copy(&mut blob, &mut copy));
                copied.map_err(Error::io("write", path))?;
            }
        }
        Ok(in_trees)
    }

    fn require_blobs(&self, image: &ImageRecord) -> Result<(), Error> {
        for layer in &image.layers {
            if !self.has(&layer.blob)? {
                let (what, digest) = (format!("image {}", image.manifest), layer.blob.clone());
                return Err(Error::MissingBlob { what, digest });
            }
            // Unpacking verifies only the diffID, which is the digest of a plain archive.
            if self.known().in_place.contains_key(&layer.blob) {
                check_diff_id(layer, &layer.blob)?;
            }
        }
        Ok(())
    }

    /// The record of an image whose manifest and configuration are staged.
    pub(super) fn record(&self, image: &Staged) -> Result<ImageRecord, Error> {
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
            is_imported: self.source.is_none(),
            is_linked: true,
        })
    }
}

impl Blobs for Staging {
    /// Looks in the order in which content moves, so that another pull's commit hides nothing.
    fn open(&self, digest: &str) -> Result<Blob, Error> {
        let source = self.known().in_place.get(digest).cloned();
        match source {
            Some(Source::Archive { slice, .. }) => return slice.open(),
            Some(Source::Tree(directory)) => return Blob::of_layer(&directory),
            None => {}
        }
        for path in std::iter::once(self.staged_path(digest)?).chain(self.download_path(digest)?) {
            if let Some(blob) = Blob::of_file(&path)? {
                return Ok(blob);
            }
        }
        self.store.open_blob(digest)
    }

    fn is_verified(&self, layer: &Layer) -> bool {
        let known = self.known();
        // Only the image's configuration says that such a file is this layer.
        let is_claimed = matches!(
            known.in_place.get(&layer.blob),
            Some(Source::Archive { is_named: false, .. })
        );
        let is_stored = || {
            let images = self.store.read_index().map(|index| index.images).unwrap_or_default();
            images.iter().any(|image| image.layers.contains(layer))
        };
        known.verified.contains(layer) || (!is_claimed && is_stored())
    }

    fn note_verified(&self, layer: &Layer) {
        self.known().verified.insert(layer.clone());
    }
}

impl Drop for Staging {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.path);
        // Otherwise the next sweep releases them.
        if self.known().holds_layers {
            let _ = self.store.release_where(|user| user == self.user());
        }
    }
}

pub(super) fn descriptor(media_type: &str, digest: String, size: u64) -> Descriptor {
    Descriptor { media_type: media_type.to_owned(), digest, size, ..Descriptor::default() }
}
