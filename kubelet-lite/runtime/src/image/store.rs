//! A directory of images, and the index that names them.

use std::fs::{self, File};
use std::io::ErrorKind;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use base::file::{self, Survives};
use base::order::Order;
use runtime_contract::Reference;
use runtime_contract::host::untrusted;

use super::archive::{self, Progress};
use super::config::{ConfigFile, ImageConfig, parse};
use super::damage::Counted;
use super::digest::{chain_ids, hex_of, of_bytes};
use super::error::Error;
use super::index::{ImageIndex, ImageRecord, Query};
use super::limits::read_document;
use super::naming::Naming;
use super::staging::Staging;
use super::{HELLO_REFERENCE, builtin};

/// A directory of images. Cheap to clone; all work is blocking file IO.
///
/// A cluster's store says which images the cluster has, and which of them its containers hold. Their content lies in
/// the same directory, or in the [shared store](super::shared) behind it, which is a value of this type too.
#[derive(Clone, Debug)]
pub struct Store {
    root: Arc<PathBuf>,
    pub(super) role: Role,
    pub(super) shared: Option<Arc<Self>>,
    /// A cluster's [links](super::links) to the blobs of the shared store.
    pub(super) linked: Option<Arc<Self>>,
    pub(super) counted: Arc<Counted>,
    /// The isolated node whose containers this value speaks for.
    node: Option<Arc<str>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Role {
    Cluster,
    Shared,
    /// The shared store as an isolated node sees it. Only the [machine](super::machine) writes there.
    ReadOnly,
}

impl Store {
    /// Opens a cluster's directory and creates it if need be, closed to other users. Touches nothing else, so it
    /// costs nothing.
    pub fn open(root: impl Into<PathBuf>) -> Result<Self, Error> {
        let root = root.into();
        crate::private::create_directory(&root).map_err(Error::io("create", &root))?;
        let shared = super::shared::behind(&root).map(Arc::new);
        Ok(Self::for_cluster(root, shared))
    }

    pub(super) fn for_cluster(root: PathBuf, shared: Option<Arc<Self>>) -> Self {
        let linked = Some(Arc::new(super::links::within(&root, shared.as_deref())));
        Self { shared, linked, ..Self::at(root, Role::Cluster) }
    }

    pub(super) fn at(root: PathBuf, role: Role) -> Self {
        Self {
            root: Arc::new(root),
            role,
            shared: None,
            linked: None,
            counted: Arc::default(),
            node: None,
        }
    }

    /// The store into which new content goes.
    pub(super) fn home(&self) -> &Self {
        self.shared.as_deref().filter(|shared| shared.role == Role::Shared).unwrap_or(self)
    }

    /// The stores in which content is looked for, in this order.
    pub(super) fn places(&self) -> impl Iterator<Item = &Self> {
        std::iter::once(self).chain(self.linked.as_deref()).chain(self.shared.as_deref())
    }

    /// The store as one of several nodes uses it, each with a runtime of its own.
    pub fn for_node(self, node: Option<&str>) -> Self {
        let of_node = |shared: Arc<Self>| Arc::new(Self::clone(&shared).for_node(node));
        Self { node: node.map(Arc::from), shared: self.shared.map(of_node), ..self }
    }

    pub(super) fn node(&self) -> Option<&str> {
        self.node.as_deref()
    }

    /// Every image, by its first name.
    pub fn list(&self) -> Result<Vec<ImageRecord>, Error> {
        let mut images = self.read_index()?.images;
        images.order_by(|a, b| a.references.cmp(&b.references));
        Ok(images)
    }

    /// Imports every image of an archive that fits this machine: an OCI layout or the output of
    /// `docker save`, as tar, tar.gz or tar.zst, or the directory of an OCI layout.
    pub fn import(
        &self,
        path: &Path,
        progress: impl FnMut(Progress),
    ) -> Result<Vec<ImageRecord>, Error> {
        self.import_from(File::open(path).map_err(Error::io("open", path))?, path, progress)
    }

    /// As [`Store::import`], from an open file or a pipe. `path` names it.
    pub fn import_from(
        &self,
        file: File,
        path: &Path,
        progress: impl FnMut(Progress),
    ) -> Result<Vec<ImageRecord>, Error> {
        self.import_as(file, path, &[], progress)
    }

    /// As [`Store::import_from`]. Unless `names` is empty, the archive's one image gets these in place of its own.
    pub fn import_as(
        &self,
        file: File,
        path: &Path,
        names: &[Reference],
        mut progress: impl FnMut(Progress),
    ) -> Result<Vec<ImageRecord>, Error> {
        let staging = Staging::begin(self.home())?;
        let staged = archive::read(&staging, file, (path, names), &mut progress)?;
        let progress = |done, layers| progress(Progress::Unpacking { done, layers });
        staging.install(&staged, &Naming::Import, progress)?.name_in(self, &Naming::Import)
    }

    /// Finds an image by any name, digest or id, complete or shortened as the command line has it.
    ///
    /// The built-in image is added to the store when it is first asked for.
    pub fn find(&self, name: &str) -> Result<Option<ImageRecord>, Error> {
        let query = Query::parse(name)?;
        let find = |index: ImageIndex| index.images.into_iter().find(|image| query.matches(image));
        if let Some(image) = find(self.read_index()?)
            && (!query.is_name(HELLO_REFERENCE) || builtin::is_usable(self, &image))
        {
            return Ok(Some(image));
        }
        if !query.is_name(HELLO_REFERENCE) {
            return Ok(None);
        }
        builtin::register(self)?;
        Ok(find(self.read_index()?))
    }

    /// Gives an image a further name, which leaves every other image.
    pub fn tag(&self, image: &ImageRecord, name: &Reference) -> Result<ImageRecord, Error> {
        let lock = self.lock()?;
        let mut index = self.read_index()?;
        let stored = index.images.iter().find(|stored| stored.id == image.id).cloned();
        let stored = stored.ok_or_else(|| Error::NotFound { reference: image.id.clone() })?;
        let named = ImageRecord { references: vec![name.to_string()], ..stored };
        let tagged = index.add(index.with_aliases(named));
        self.write_index(&index, &lock)?;
        Ok(tagged)
    }

    /// Removes a name, and the image's content with its last name. By id: with all its names.
    ///
    /// A running container keeps its layers until it is gone. An isolated node cannot remove what another runs.
    pub fn remove(&self, name: &str) -> Result<ImageRecord, Error> {
        let query = Query::parse(name)?;
        let lock = self.lock()?;
        let mut index = self.read_index()?;
        let removed = index.remove(&query);
        let removed = removed.ok_or_else(|| Error::NotFound { reference: name.to_owned() })?;
        if self.node.is_some() && self.is_held_by_another_node(&removed)? {
            return Err(Error::InUse { reference: name.to_owned() });
        }
        self.write_index(&index, &lock)?;
        self.sweep(&index, &lock)?;
        drop(lock);
        self.give_back(std::slice::from_ref(&removed));
        Ok(removed)
    }

    /// The image's defaults for running it.
    pub fn config(&self, image: &ImageRecord) -> Result<ImageConfig, Error> {
        let bytes = self.document(&image.id)?;
        parse::<ConfigFile>(&bytes, &image.id).map(|file| file.config)
    }

    /// A manifest or a configuration.
    pub(crate) fn document(&self, digest: &str) -> Result<Vec<u8>, Error> {
        read_document(self.open_blob(digest)?, digest)
    }

    pub(crate) fn root(&self) -> &Path {
        &self.root
    }

    pub(super) fn blob_path(&self, digest: &str) -> Result<PathBuf, Error> {
        Ok(self.root.join("blobs/sha256").join(hex_of(digest)?))
    }

    /// A blob that was downloaded from a repository and verified, but that no image has yet.
    pub(super) fn download_path(&self, source: &Reference, digest: &str) -> Result<PathBuf, Error> {
        let name = of_bytes(format!("{}@{}", source.name(), hex_of(digest)?).as_bytes());
        Ok(self.root.join("downloads").join(hex_of(&name)?))
    }

    pub(super) fn layer_dir(&self, chain_id: &str) -> Result<PathBuf, Error> {
        Ok(self.root.join("layers").join(hex_of(chain_id)?))
    }

    pub(super) fn read_index(&self) -> Result<ImageIndex, Error> {
        let path = self.root.join("index.json");
        // The machine reads the index of a cluster whose pods may have replaced it.
        match untrusted::open(&path).and_then(|file| fs::read(untrusted::path_of(&file))) {
            Ok(bytes) => ImageIndex::read(&bytes, &path),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(ImageIndex::default()),
            Err(error) => Err(Error::io("read", path)(error)),
        }
    }

    pub(super) fn write_index(&self, index: &ImageIndex, _lock: &Lock) -> Result<(), Error> {
        let path = self.root.join("index.json");
        let bytes = serde_json::to_vec_pretty(index).expect("records always encode");
        file::replace(&path, &bytes, file::PUBLIC, Survives::PowerLoss)
            .map_err(Error::io("write", path))
    }

    /// Waits for other processes that change the store. Released when dropped.
    pub fn lock(&self) -> Result<Lock, Error> {
        let path = self.root.join("lock");
        if self.role == Role::Shared {
            // Its user may have deleted it while clusters run.
            crate::private::create_directory(&self.root).map_err(Error::io("create", &path))?;
        }
        let mut options = File::options();
        options
            .write(true)
            .create(true)
            .custom_flags(nix::libc::O_NOFOLLOW | nix::libc::O_NONBLOCK);
        let file = options.open(&path).map_err(Error::io("create", &path))?;
        file.lock().map_err(Error::io("lock", path))?;
        Ok(Lock { _file: file })
    }
}

/// The right to change a store.
pub struct Lock {
    _file: File,
}

/// The ChainIDs of the image's layers, from the bottom up.
pub(super) fn chain_of(image: &ImageRecord) -> Vec<String> {
    chain_ids(image.layers.iter().map(|layer| layer.diff_id.as_str()))
}

/// Paths of a directory's entries; none if it is not there.
pub(super) fn children(path: &Path) -> Result<Vec<PathBuf>, Error> {
    let names = file::list(path).map_err(Error::io("list", path))?;
    Ok(names.iter().map(|name| path.join(name)).collect())
}

pub(super) fn remove_file(path: &Path) -> Result<(), Error> {
    file::remove(path, Survives::ProcessCrash).map_err(Error::io("remove", path))
}
