//! Index of the image store: its images, and their lookup by name.

use std::path::Path;

use base::order::Order;
use serde::{Deserialize, Serialize};

use super::error::Error;
use super::naming::Push;
use runtime_contract::Reference;

/// One image and all the names it has.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImageRecord {
    /// Digest of the configuration, which identifies the image however it was obtained.
    pub id: String,
    /// Full names with tags.
    pub references: Vec<String>,
    /// Full names with the digest that a registry or an archive knows it by.
    pub digests: Vec<String>,
    /// Manifest, configuration and layers as stored.
    pub size_bytes: u64,
    pub(super) manifest: String,
    /// Compressed layers from the bottom up, with their diffIDs.
    pub(super) layers: Vec<Layer>,
    /// True if nobody has asked for it by its digest, so that it may go once its tags have moved on. False for
    /// what an earlier release has stored, which kept no account of that.
    #[serde(default)]
    pub(super) is_replaceable: bool,
    /// True if it has only ever come from registries.
    #[serde(default)]
    pub is_pulled: bool,
    /// True if the user has imported it, which opens it to all pods and keeps it from being collected.
    #[serde(default)]
    pub is_imported: bool,
    /// False if 0.3.0 or an earlier release has stored it, whose clusters have no [links](super::links) to it.
    #[serde(default)]
    pub(super) is_linked: bool,
}

impl ImageRecord {
    /// True for a build whose tags have moved to later ones, and that nobody has asked for by its digest.
    pub fn is_replaced(&self) -> bool {
        self.is_replaceable && self.references.is_empty()
    }

    /// True if a shared store may have the only copy, although no cluster has links to it.
    pub(super) fn is_unlinked_import(&self) -> bool {
        self.is_imported && !self.is_linked
    }

    /// The digest of its manifest.
    pub fn manifest(&self) -> &str {
        &self.manifest
    }

    pub(super) fn has_name(&self) -> bool {
        !self.references.is_empty() || !self.digests.is_empty()
    }

    /// The digests of its layers, its configuration and its manifest.
    pub(super) fn blobs(&self) -> impl Iterator<Item = &String> {
        self.layers.iter().map(|layer| &layer.blob).chain([&self.id, &self.manifest])
    }

    pub(super) fn has_blob(&self, digest: &str) -> bool {
        self.id == digest || self.layers.iter().any(|layer| layer.blob == digest)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct Layer {
    pub blob: String,
    pub diff_id: String,
}

/// The content of `index.json`.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct ImageIndex {
    /// The one that was added last is the last.
    pub images: Vec<ImageRecord>,
    /// The latest pushes to the built-in registry.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub pushes: Vec<Push>,
}

impl ImageIndex {
    /// Of an index that is cut or garbled, the records that are whole. JSON of another form may be a later
    /// release's, and is refused so that its images are not swept away.
    pub(super) fn read(bytes: &[u8], path: &Path) -> Result<Self, Error> {
        match serde_json::from_slice(bytes) {
            Ok(index) => return Ok(index),
            Err(error) if error.is_data() => {
                return Err(Error::CorruptIndex {
                    path: path.to_owned(),
                    reason: error.to_string(),
                });
            }
            Err(error) => {
                tracing::warn!(path = %path.display(), %error, "the image index is damaged")
            }
        }
        let (mut images, mut rest) = (vec![], bytes);
        while let Some(at) = rest.iter().position(|byte| *byte == b'{') {
            let mut records = serde_json::Deserializer::from_slice(&rest[at..]).into_iter();
            let length = match records.next() {
                Some(Ok(image)) => {
                    images.push(image);
                    records.byte_offset()
                }
                Some(Err(_)) | None => 1,
            };
            rest = &rest[at + length..];
        }
        Ok(Self { images, pushes: Vec::new() })
    }

    /// Adds an image, or its names to the record that is there. Its tags leave every other image.
    pub(super) fn add(&mut self, record: ImageRecord) -> ImageRecord {
        let merged = self.add_keeping_nameless(record);
        self.images.retain(|image| image.has_name() || image.id == merged.id);
        merged
    }

    pub(super) fn add_keeping_nameless(&mut self, record: ImageRecord) -> ImageRecord {
        for image in &mut self.images {
            image.references.retain(|name| !record.references.contains(name));
        }
        let at = self.images.iter().position(|image| image.id == record.id);
        let merged = match at {
            None => record,
            Some(at) => {
                let old = self.images.remove(at);
                ImageRecord {
                    references: union(old.references, &record.references),
                    digests: union(old.digests, &record.digests),
                    is_replaceable: old.is_replaceable && record.is_replaceable,
                    is_pulled: old.is_pulled && record.is_pulled,
                    is_imported: old.is_imported || record.is_imported,
                    is_linked: old.is_linked && record.is_linked,
                    ..record
                }
            }
        };
        self.images.push(merged.clone());
        merged
    }

    /// Removes a name, and the image with its last name. An id or a digest removes all of them.
    /// Returns the image as it was.
    pub(super) fn remove(&mut self, query: &Query) -> Option<ImageRecord> {
        let at = self.images.iter().position(|image| query.matches(image))?;
        let removed = self.images[at].clone();
        let image = &mut self.images[at];
        match query {
            Query::Name(name) if name.digest().is_none() => {
                image.references.retain(|other| *other != name.to_string());
            }
            Query::Name(_) | Query::Id(_) => image.references.clear(),
        }
        if image.references.is_empty() {
            self.images.remove(at);
        }
        Some(removed)
    }
}

fn union(mut a: Vec<String>, b: &[String]) -> Vec<String> {
    a.extend_from_slice(b);
    a.order();
    a.dedup();
    a
}

/// An image as the command line or a pod names it.
pub(super) enum Query {
    /// The configuration's digest or a beginning of it.
    Id(String),
    Name(Reference),
}

/// From this many hex digits on, a word is taken for an id rather than for a name.
const SHORT_ID: usize = 12;

impl Query {
    pub(super) fn parse(name: &str) -> Result<Self, Error> {
        let hex = name.strip_prefix("sha256:").unwrap_or(name);
        let is_hex = hex.bytes().all(|b| b.is_ascii_digit() || (b'a'..=b'f').contains(&b));
        if is_hex && (SHORT_ID..=64).contains(&hex.len()) {
            return Ok(Self::Id(format!("sha256:{hex}")));
        }
        Ok(Self::Name(Reference::parse(name)?))
    }

    pub(super) fn matches(&self, image: &ImageRecord) -> bool {
        match self {
            Self::Id(id) => image.id.starts_with(id.as_str()),
            // A digest decides alone: the tag beside it is for humans.
            Self::Name(reference) => match reference.digest() {
                Some(digest) => {
                    let wanted = reference.at(digest).to_string();
                    image.digests.contains(&wanted) || image.id == digest
                }
                None => image.references.contains(&reference.to_string()),
            },
        }
    }

    /// True if it names the content, whatever the tags do.
    pub(super) fn is_exact(&self) -> bool {
        match self {
            Self::Id(_) => true,
            Self::Name(reference) => reference.digest().is_some(),
        }
    }

    pub(super) fn is_name(&self, full: &str) -> bool {
        matches!(self, Self::Name(reference) if reference.to_string() == full)
    }
}
