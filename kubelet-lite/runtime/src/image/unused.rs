//! Removal of images that nothing uses.
//!
//! A build that has lost its tag still has its digests, and an imported one may have no registry to come back
//! from. So the index remembers for good that a pod has asked for an image by digest: that also holds while the
//! cluster is stopped, and on a host that cannot list the workloads.

use std::collections::BTreeSet;

use super::HELLO_REFERENCE;
use super::error::Error;
use super::index::{ImageRecord, Query};
use super::store::Store;

impl Store {
    /// As [`Store::find`], for a pod. An image that it names by digest or id outlasts its tags, and a damaged one
    /// is not there, so that it is pulled again.
    pub fn find_for_pod(&self, name: &str) -> Result<Option<ImageRecord>, Error> {
        let found = self.find(name)?;
        if let Some(image) = &found
            && !self.is_runnable(image)?
        {
            tracing::warn!(
                image = name,
                "the image is damaged; it has to be pulled or imported again"
            );
            return Ok(None);
        }
        if let Some(image) = found.as_ref().filter(|image| image.is_replaceable)
            && Query::parse(name)?.is_exact()
            && let Err(error) = self.pin(&image.id)
        {
            // A full disk must not keep the pod from starting. Its containers hold the image meanwhile.
            tracing::warn!(image = name, %error, "use of an image by its digest not recorded");
        }
        Ok(found)
    }

    fn pin(&self, id: &str) -> Result<(), Error> {
        let lock = self.lock()?;
        let mut index = self.read_index()?;
        for image in index.images.iter_mut().filter(|image| image.id == id) {
            image.is_replaceable = false;
        }
        self.write_index(&index, &lock)
    }

    /// The images that one of `names` stands for. Texts that are no names of images are skipped.
    pub fn list_named(&self, names: &BTreeSet<String>) -> Result<Vec<ImageRecord>, Error> {
        let queries: Vec<Query> = names.iter().filter_map(|name| Query::parse(name).ok()).collect();
        let mut images = self.list()?;
        images.retain(|image| queries.iter().any(|query| query.matches(image)));
        Ok(images)
    }

    /// Removes those of `candidates` that no container holds and none of `used` names, and returns them.
    ///
    /// List the candidates before the names: one that has been imported, tagged or pinned since then stays.
    /// Texts of `used` that are no names of images are skipped.
    pub fn remove_unless_used(
        &self,
        candidates: &[ImageRecord],
        used: &BTreeSet<String>,
    ) -> Result<Vec<ImageRecord>, Error> {
        let names = used.iter().map(String::as_str).chain([HELLO_REFERENCE]);
        let used: Vec<Query> = names.filter_map(|name| Query::parse(name).ok()).collect();
        let lock = self.lock()?;
        let mut index = self.read_index()?;
        let mut removed = vec![];
        for image in std::mem::take(&mut index.images) {
            let stays = !candidates.contains(&image)
                || used.iter().any(|name| name.matches(&image))
                || self.is_held(&image)?;
            if stays { index.images.push(image) } else { removed.push(image) }
        }
        if !removed.is_empty() {
            self.write_index(&index, &lock)?;
        }
        self.sweep(&index, &lock)?;
        drop(lock);
        self.give_back(&removed);
        Ok(removed)
    }

    /// Removes the replaced builds that came from a registry. A pod that still wants one pulls it again.
    pub(super) fn remove_replaced_pulls(&self) -> Result<(), Error> {
        let mut images = self.read_index()?.images;
        images.retain(|image| image.is_pulled && image.is_replaced());
        if !images.is_empty() {
            self.remove_unless_used(&images, &BTreeSet::new())?;
        }
        Ok(())
    }
}
