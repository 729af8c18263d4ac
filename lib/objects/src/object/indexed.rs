//! Metadata of a stored object that the cache indexes, read from the bytes without building a tree.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::ops::Range;

use serde::Deserialize;
use serde_json::value::RawValue;

/// Errors of reading the indexed metadata.
#[derive(Debug, thiserror::Error)]
pub enum IndexedMetadataError {
    #[error("stored object is no valid JSON: {0}")]
    Json(#[from] serde_json::Error),
    #[error("stored object has no metadata.name")]
    NoName,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OwnerReference {
    pub uid: Box<str>,
    pub controller: bool,
}

/// Indexed metadata of an object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IndexedMetadata {
    /// Empty for cluster-scoped objects.
    pub namespace: Box<str>,
    pub name: Box<str>,
    pub uid: Box<str>,
    /// Sorted by key.
    pub labels: Box<[(Box<str>, Box<str>)]>,
    pub owners: Box<[OwnerReference]>,
    /// Position of the metadata's `{…}` in the bytes: a PartialObjectMetadata is a copy of it.
    pub metadata: Range<u32>,
}

impl IndexedMetadata {
    pub fn read(value: &[u8]) -> Result<Self, IndexedMetadataError> {
        let top: Top<'_> = serde_json::from_slice(value)?;
        let raw = top.metadata.get();
        // The borrowed text points into `value`, so its offset is the difference of addresses.
        let start = raw.as_ptr() as usize - value.as_ptr() as usize;
        Self::of(&serde_json::from_str(raw)?, start..start + raw.len())
    }

    /// The same for what [`encode_with`](super::encode_with) has written: only the metadata is read.
    pub fn read_encoded(value: &[u8]) -> Result<Self, IndexedMetadataError> {
        let start = super::splice_offset(value).ok_or(IndexedMetadataError::NoName)? - 1;
        let mut values = serde_json::Deserializer::from_slice(&value[start..]).into_iter();
        let metadata = values.next().ok_or(IndexedMetadataError::NoName)??;
        Self::of(&metadata, start..start + values.byte_offset())
    }

    fn of(metadata: &Metadata<'_>, place: Range<usize>) -> Result<Self, IndexedMetadataError> {
        if metadata.name.is_empty() {
            return Err(IndexedMetadataError::NoName);
        }
        Ok(Self {
            namespace: metadata.namespace.as_ref().into(),
            name: metadata.name.as_ref().into(),
            uid: metadata.uid.as_ref().into(),
            labels: metadata
                .labels
                .iter()
                .map(|(key, value)| (key.as_ref().into(), value.as_ref().into()))
                .collect(),
            owners: metadata
                .owner_references
                .iter()
                .map(|owner| OwnerReference {
                    uid: owner.uid.as_ref().into(),
                    controller: owner.controller,
                })
                .collect(),
            metadata: place.start as u32..place.end as u32,
        })
    }

    pub fn label(&self, key: &str) -> Option<&str> {
        let at = self.labels.binary_search_by(|(candidate, _)| candidate.as_ref().cmp(key)).ok()?;
        Some(&self.labels[at].1)
    }
}

#[derive(Deserialize)]
struct Top<'a> {
    #[serde(borrow)]
    metadata: &'a RawValue,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Metadata<'a> {
    #[serde(borrow, default)]
    name: Cow<'a, str>,
    #[serde(borrow, default)]
    namespace: Cow<'a, str>,
    #[serde(borrow, default)]
    uid: Cow<'a, str>,
    #[serde(borrow, default)]
    labels: BTreeMap<Cow<'a, str>, Cow<'a, str>>,
    #[serde(borrow, default)]
    owner_references: Vec<Owner<'a>>,
}

#[derive(Deserialize)]
struct Owner<'a> {
    #[serde(borrow, default)]
    uid: Cow<'a, str>,
    #[serde(default)]
    controller: bool,
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::super::encode;
    use super::*;

    #[test]
    fn reads_what_the_index_needs() {
        let stored = encode(&json!({
            "apiVersion": "v1", "kind": "Pod",
            "metadata": {
                "name": "web", "namespace": "default", "uid": "u-1",
                "labels": {"b": "2", "a": "say \"hi\""},
                "ownerReferences": [
                    {"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "r", "uid": "o-1", "controller": true},
                ],
            },
            "spec": {"metadata": {"name": "not this one"}},
        }));
        let indexed = IndexedMetadata::read(&stored).unwrap();
        assert_eq!(IndexedMetadata::read_encoded(&stored).unwrap(), indexed);
        assert_eq!((&*indexed.namespace, &*indexed.name, &*indexed.uid), ("default", "web", "u-1"));
        assert_eq!(indexed.label("a"), Some("say \"hi\""));
        assert_eq!(indexed.label("c"), None);
        assert_eq!(&*indexed.owners, [OwnerReference { uid: "o-1".into(), controller: true }]);
        let range = indexed.metadata.start as usize..indexed.metadata.end as usize;
        assert!(stored[range.clone()].starts_with(b"{\"labels\""));
        assert!(stored[range].ends_with(b"\"uid\":\"u-1\"}"));
    }

    #[test]
    fn refuses_what_is_no_object() {
        assert!(matches!(IndexedMetadata::read(b"k8s\0"), Err(IndexedMetadataError::Json(_))));
        assert!(matches!(
            IndexedMetadata::read(b"{\"metadata\":{}}"),
            Err(IndexedMetadataError::NoName)
        ));
    }
}
