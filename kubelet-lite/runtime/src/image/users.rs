//! The marks by which containers, imports and clusters hold layers.
//!
//! ```text
//! layers/<hex>/users/<container>            of the machine's own runtime
//! layers/<hex>/users/<container>@<node>     of a node in namespaces of its own
//! layers/<hex>/users/<staging>@+tmp         of an import or a pull, as long as its directory in tmp/ lives
//! layers/<hex>/users/clusters@+links        of a shared store's clusters, as long as one has a hard link to it
//! ```

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::path::{Path, PathBuf};

use super::error::Error;
use super::index::ImageRecord;
use super::links::has_links;
use super::staging::Staging;
use super::store::{Store, chain_of, children, remove_file};

/// In the place of a node, none of which has such a name.
const STAGING: &str = "+tmp";
/// 0.3.0 takes it for a container, and so keeps the layer too.
const CLUSTERS: User<'static> = User { name: "clusters", node: Some("+links") };

/// A container or a staging directory, with its node.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct User<'a> {
    name: &'a str,
    node: Option<&'a str>,
}

impl<'a> User<'a> {
    pub(super) fn staging(name: &'a str) -> Self {
        Self { name, node: Some(STAGING) }
    }

    fn of(mark: &'a Path) -> Self {
        let text = mark.file_name().and_then(|name| name.to_str()).unwrap_or_default();
        match text.split_once('@') {
            Some((name, node)) => Self { name, node: Some(node) },
            None => Self { name: text, node: None },
        }
    }

    fn file_name(self) -> String {
        self.node.map_or_else(|| self.name.to_owned(), |node| format!("{}@{node}", self.name))
    }
}

impl Store {
    pub(super) fn container<'a>(&'a self, name: &'a str) -> User<'a> {
        User { name, node: self.node() }
    }

    /// Keeps the layers with these ChainIDs from being removed.
    pub(super) fn hold(&self, chain: &[String], user: User<'_>) -> Result<(), Error> {
        let _lock = self.lock()?;
        for chain_id in chain {
            let users = self.layer_dir(chain_id)?.join("users");
            fs::create_dir_all(&users).map_err(Error::io("create", &users))?;
            let mark = users.join(user.file_name());
            File::create(&mark).map_err(Error::io("create", &mark))?;
        }
        Ok(())
    }

    /// The mark to which a cluster links in order to hold a layer of this shared store.
    pub(super) fn mark_of_clusters(&self, chain_id: &str) -> Result<PathBuf, Error> {
        Ok(self.layer_dir(chain_id)?.join("users").join(CLUSTERS.file_name()))
    }

    /// The ChainIDs of the layers that a container or an import holds.
    pub(super) fn layers_with_users(&self) -> Result<BTreeSet<String>, Error> {
        let mut chain_ids = BTreeSet::new();
        for layer in children(&self.root().join("layers"))? {
            let chain_id = format!("sha256:{}", layer.file_name().unwrap_or_default().display());
            if runtime_contract::is_digest(&chain_id) && !children(&layer.join("users"))?.is_empty()
            {
                chain_ids.insert(chain_id);
            }
        }
        Ok(chain_ids)
    }

    /// Releases the layers that a container of this node holds. Idempotent.
    pub fn release(&self, container: &str) -> Result<(), Error> {
        self.release_where(|user| user == self.container(container))
    }

    /// Releases layers for all containers of this node that `wanted` refuses.
    pub fn retain_users(&self, wanted: impl Fn(&str) -> bool) -> Result<(), Error> {
        self.release_where(|user| user.node == self.node() && !wanted(user.name))
    }

    /// Releases all layers of a node whose processes have ended. Idempotent.
    pub fn release_node(&self, node: &str) -> Result<(), Error> {
        self.release_where(|user| user.node == Some(node))
    }

    pub(super) fn release_where(&self, is_gone: impl Fn(User<'_>) -> bool) -> Result<(), Error> {
        self.remove_marks(&|mark| is_gone(User::of(mark)))
    }

    pub(super) fn release_abandoned(&self) -> Result<(), Error> {
        self.remove_marks(&|mark| self.is_abandoned(mark))
    }

    fn remove_marks(&self, is_gone: &dyn Fn(&Path) -> bool) -> Result<(), Error> {
        for layer in children(&self.root().join("layers"))? {
            let marks = children(&layer.join("users"))?;
            let mut gone = marks.iter().filter(|mark| is_gone(mark));
            gone.try_for_each(|mark| remove_file(mark))?;
        }
        Ok(())
    }

    /// True for the mark of an import or a pull that has ended, and for that of clusters once none has a link to it.
    fn is_abandoned(&self, mark: &Path) -> bool {
        let user = User::of(mark);
        if user == CLUSTERS {
            return !has_links(mark);
        }
        user.node == Some(STAGING) && !Staging::is_alive(&self.root().join("tmp").join(user.name))
    }

    /// True if a container, an import or a cluster holds all layers of the image.
    pub(super) fn is_held(&self, image: &ImageRecord) -> Result<bool, Error> {
        Ok(self.marks(image)?.iter().any(|mark| !self.is_abandoned(mark)))
    }

    /// True if a container of another node holds all layers of the image.
    pub fn is_held_by_another_node(&self, image: &ImageRecord) -> Result<bool, Error> {
        let own = [self.node(), Some(STAGING)];
        Ok(self.marks(image)?.iter().any(|mark| !own.contains(&User::of(mark).node)))
    }

    fn marks(&self, image: &ImageRecord) -> Result<Vec<PathBuf>, Error> {
        let Some(top) = chain_of(image).pop() else { return Ok(vec![]) };
        children(&self.layer_dir(&top)?.join("users"))
    }
}
