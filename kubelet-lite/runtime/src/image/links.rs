//! A cluster's hard links into the user's [shared store](super::shared).
//!
//! ```text
//! linked/blobs/sha256/<hex>   each blob of the cluster's images, so that its directory is whole
//! linked/holds/<hex>          a link to the mark that keeps a shared layer unpacked
//! linked/members              a link to the file that keeps an empty shared store
//! linked/lock                 held while the links change; taken before any other lock
//! ```
//!
//! A count of links tells the shared store what is in use, so it needs no cluster's path. A move keeps the links, a
//! removal ends them, and a copy has blobs of its own, from which it can unpack its layers.
//!
//! The files of unpacked layers are not linked. Containers would see their counts of links, and Debian's cron refuses
//! such a file. So a layer that is a plain tar archive needs a blob too, which is made from its recipe.
//!
//! Whoever writes to a link writes to all clusters' blob. Isolated nodes therefore get this directory read-only.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, BufWriter};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use base::file::{self, Survives};

use super::blobs::{Blob, has_recipe};
use super::digest::{hex_of, of_file};
use super::error::Error;
use super::index::ImageRecord;
use super::register::replaced_stores;
use super::store::{Lock, Role, Store, chain_of, children, remove_file};

/// Within a cluster's store.
pub const DIRECTORY: &str = "linked";
/// Names the machine's path of the cluster's store, for a node that has it mounted. No hard link crosses a mount.
pub const VARIABLE: &str = "CORACLE_CLUSTER_IMAGES";
const BLOBS: &str = "blobs/sha256";
const HOLDS: &str = "holds";
const MEMBERS: &str = "members";
/// A blob that is being written.
const PARTIAL: &str = "partial";
const WRITE_BYTES: usize = 256 << 10;
/// A blob leaves this much free, or a twentieth of a smaller disk.
const RESERVE_BYTES: u64 = 512 << 20;

/// The links of the cluster's store at `root`, as a store that has only blobs.
pub(super) fn within(root: &Path, shared: Option<&Store>) -> Store {
    let on_machine = std::env::var_os(VARIABLE).map(PathBuf::from);
    let on_machine = on_machine.filter(|path| is_same(path, root));
    let is_read_only = shared.is_some_and(|shared| shared.role == Role::ReadOnly);
    let role = if is_read_only { Role::ReadOnly } else { Role::Cluster };
    Store::at(on_machine.as_deref().unwrap_or(root).join(DIRECTORY), role)
}

/// True if a cluster has a link to this mark of a shared store, or if that cannot be told.
pub(super) fn has_links(mark: &Path) -> bool {
    match file::optional(mark.metadata()) {
        Ok(found) => found.is_some_and(|found| found.nlink() > 1),
        Err(_) => true,
    }
}

impl Store {
    /// Puts the content of images that lie in the user's store into this cluster's directory too, and keeps their
    /// layers unpacked there. Idempotent. Damaged content is left out.
    pub fn link(&self, images: &[ImageRecord]) -> Result<(), Error> {
        let Some(shared) = self.store_of_user() else { return Ok(()) };
        let links = Links::lock(self)?;
        let chain_ids: BTreeSet<String> = images.iter().flat_map(chain_of).collect();
        links.hold_layers(shared, &chain_ids)?;
        links.add_blobs(shared, images)
    }

    /// Links all images, as a copy of a cluster and a cluster of 0.3.0 need it. To be called when the cluster starts:
    /// a process of 0.3.0 relies on the entry of the register that this removes.
    pub fn link_all(&self) -> Result<(), Error> {
        let Some(shared) = self.store_of_user() else { return Ok(()) };
        for store in self.with_replaced()? {
            store.link(&store.list()?)?;
            store.update_links()?;
        }
        shared.forget(self.root())
    }

    /// Copies what the cluster has in a shared store to which it cannot link.
    pub(super) fn copy_from(&self, shared: &Self) -> Result<(), Error> {
        for store in self.with_replaced()? {
            Links::lock(&store)?.add_blobs(shared, &store.list()?)?;
        }
        Ok(())
    }

    /// This store, and those that restores have set aside.
    fn with_replaced(&self) -> Result<Vec<Self>, Error> {
        let replaced = replaced_stores(self.root())?.into_iter();
        let replaced = replaced.map(|root| Self::for_cluster(root, self.shared.clone()));
        Ok([self.clone()].into_iter().chain(replaced).collect())
    }

    /// Removes the links that no image and no container needs, and holds the layers of the others. The caller must not
    /// have this store's lock.
    pub(super) fn update_links(&self) -> Result<(), Error> {
        if !self.root().join(DIRECTORY).exists() {
            return Ok(());
        }
        let links = Links::lock(self)?;
        let images = self.read_index()?.images;
        let mut chain_ids = self.layers_with_users()?;
        chain_ids.extend(images.iter().flat_map(chain_of));
        links.retain(BLOBS, images.iter().flat_map(ImageRecord::blobs).collect())?;
        links.retain(HOLDS, chain_ids.iter().collect())?;
        remove_file(&links.linked.root().join(PARTIAL))?;
        self.store_of_user().map_or(Ok(()), |shared| links.hold_layers(shared, &chain_ids))
    }

    /// Makes this cluster a member of the locked shared store. It fails where no hard link leads there.
    pub(super) fn join(&self, shared: &Self, _lock: &Lock) -> Result<(), Error> {
        link_mark(&shared.root().join(MEMBERS), &self.root().join(DIRECTORY).join(MEMBERS))
    }

    pub(super) fn has_members(&self) -> bool {
        has_links(&self.root().join(MEMBERS))
    }
}

/// The locked links of a cluster.
struct Links<'a> {
    cluster: &'a Store,
    linked: &'a Store,
    _lock: Lock,
}

impl<'a> Links<'a> {
    fn lock(cluster: &'a Store) -> Result<Self, Error> {
        let linked = cluster.linked.as_deref().expect("it is a cluster's store");
        let blobs = linked.root().join(BLOBS);
        // A pod with a `hostPath` may have put it there, and this process removes what it finds behind it.
        let holds = linked.root().join(HOLDS);
        if let Some(link) =
            blobs.ancestors().take(3).chain([&*holds]).find(|path| path.is_symlink())
        {
            return Err(Error::io("open", link)(io::Error::other("it is a link; remove it")));
        }
        fs::create_dir_all(&blobs).map_err(Error::io("create", &blobs))?;
        Ok(Self { cluster, linked, _lock: linked.lock()? })
    }

    /// Holds a layer that the shared store lacks too, since containers use it as soon as another cluster unpacks it.
    fn hold_layers(&self, shared: &Store, chain_ids: &BTreeSet<String>) -> Result<(), Error> {
        // No sweep must come between a new mark and its link.
        let _lock = shared.lock()?;
        for chain_id in chain_ids {
            let link = self.linked.root().join(HOLDS).join(hex_of(chain_id)?);
            link_mark(&shared.mark_of_clusters(chain_id)?, &link)?;
        }
        Ok(())
    }

    /// Removes the files of a directory that are named after none of the digests.
    fn retain(&self, directory: &str, digests: Vec<&String>) -> Result<(), Error> {
        let directory = self.linked.root().join(directory);
        let mut wanted = BTreeSet::new();
        for digest in digests {
            wanted.insert(directory.join(hex_of(digest)?));
        }
        for path in children(&directory)? {
            if !wanted.contains(&path) {
                remove_file(&path)?;
            }
        }
        Ok(())
    }

    fn add_blobs(&self, shared: &Store, images: &[ImageRecord]) -> Result<(), Error> {
        let mut has_added = false;
        for image in images {
            for digest in image.blobs() {
                if self.linked.blob_path(digest)?.exists()
                    || self.cluster.blob_path(digest)?.exists()
                {
                    continue;
                }
                has_added = true;
                if let Err(error) = self.add_blob(shared, image, digest) {
                    remove_file(&self.linked.root().join(PARTIAL))?;
                    if error.is_disk_full() || self.cluster.check_blob(digest)? {
                        return Err(error);
                    }
                    tracing::warn!(image = image.id, %error, "a damaged blob is not linked");
                }
            }
        }
        if has_added {
            let blobs = self.linked.root().join(BLOBS);
            // Up to the cluster's store, since each of them may be new.
            for directory in blobs.ancestors().take(4) {
                file::sync_directory(directory).map_err(Error::io("sync", directory))?;
            }
        }
        Ok(())
    }

    fn add_blob(&self, shared: &Store, image: &ImageRecord, digest: &str) -> Result<(), Error> {
        let source = shared.blob_path(digest)?;
        let target = self.linked.blob_path(digest)?;
        if fs::hard_link(&source, &target).is_ok() {
            return Ok(());
        }
        if let Some(content) = Blob::of_file(&source)? {
            return self.write_blob(digest, content);
        }
        for (layer, chain_id) in image.layers.iter().zip(chain_of(image)) {
            let directory = shared.layer_dir(&chain_id)?;
            if layer.diff_id == digest
                && has_recipe(&directory)
                && !has_recipe(&self.cluster.layer_dir(&chain_id)?)
            {
                self.write_blob(digest, Blob::of_layer(&directory)?)?;
                // Without it, the next cluster only has to write the blob again.
                let _ = fs::hard_link(&target, &source);
                break;
            }
        }
        Ok(())
    }

    fn write_blob(&self, digest: &str, mut content: Blob) -> Result<(), Error> {
        let partial = self.linked.root().join(PARTIAL);
        let written = require_room(self.linked.root(), content.length).and_then(|()| {
            file::remove(&partial, Survives::ProcessCrash)?;
            let created = File::create_new(&partial)?;
            let mut output = BufWriter::with_capacity(WRITE_BYTES, created);
            io::copy(&mut content, &mut output)?;
            output.into_inner()?.sync_all()
        });
        written.map_err(Error::io("write", &partial))?;
        let (actual, _) = of_file(&partial)?;
        if actual != digest {
            return Err(Error::DigestMismatch { expected: digest.to_owned(), actual });
        }
        fs::rename(&partial, self.linked.blob_path(digest)?).map_err(Error::io("move", &partial))
    }
}

/// The cluster's store may lie on the same disk.
fn require_room(directory: &Path, bytes: u64) -> io::Result<()> {
    let disk = rustix::fs::statvfs(directory)?;
    let reserve = RESERVE_BYTES.min(disk.f_blocks * disk.f_frsize / 20);
    if disk.f_bavail * disk.f_frsize < bytes.saturating_add(reserve) {
        return Err(rustix::io::Errno::NOSPC.into());
    }
    Ok(())
}

/// Makes `link` a hard link to the empty file `mark`, which is created if need be. In a copy of a cluster, `link` is a
/// file of its own at first.
fn link_mark(mark: &Path, link: &Path) -> Result<(), Error> {
    if is_same(mark, link) {
        return Ok(());
    }
    let create = || {
        fs::create_dir_all(file::parent(mark))?;
        fs::create_dir_all(file::parent(link))?;
        File::create(mark)?;
        file::remove(link, Survives::ProcessCrash)?;
        fs::hard_link(mark, link)
    };
    create().map_err(Error::io("link", link))
}

fn is_same(one: &Path, other: &Path) -> bool {
    let identity = |path: &Path| path.metadata().ok().map(|found| (found.dev(), found.ino()));
    identity(one).is_some_and(|found| identity(other) == Some(found))
}
