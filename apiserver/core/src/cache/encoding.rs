//! JSON responses copied from stored bytes, without parsing.

use std::io::Write;

use objects::object::Spliced;

use crate::cache::{DamagedObject, Entry};

/// An object as an item of a typed list: upstream omits apiVersion and kind.
pub fn item_into(out: &mut Vec<u8>, entry: &Entry) -> Result<(), DamagedObject> {
    write!(out, "{{\"metadata\":{{\"resourceVersion\":\"{}\",", entry.mod_revision)
        .expect("writing to memory cannot fail");
    out.extend_from_slice(&entry.value()?[entry.metadata.start as usize + 1..]);
    Ok(())
}

/// An object with its version.
pub fn object_into(out: &mut Vec<u8>, spliced: &Spliced) {
    out.reserve(spliced.len());
    out.extend_from_slice(&spliced.head);
    out.extend_from_slice(spliced.version.as_bytes());
    out.extend_from_slice(&spliced.tail);
}

/// `metav1.PartialObjectMetadata`: the stored metadata under another kind. The revision of an object
/// that a dry run created is 0, and not shown.
pub fn metadata_into(
    out: &mut Vec<u8>,
    entry: &Entry,
    meta_version: &str,
    revision: i64,
) -> Result<(), DamagedObject> {
    let value = entry.value()?;
    let range = entry.metadata.start as usize + 1..entry.metadata.end as usize - 1;
    partial_metadata_into(out, meta_version, revision, value.get(range).unwrap_or_default());
    Ok(())
}

/// A PartialObjectMetadata around the encoded members of a metadata.
pub fn partial_metadata_into(out: &mut Vec<u8>, meta_version: &str, revision: i64, members: &[u8]) {
    out.extend_from_slice(b"{\"kind\":\"PartialObjectMetadata\",\"apiVersion\":\"meta.k8s.io/");
    out.extend_from_slice(meta_version.as_bytes());
    out.extend_from_slice(b"\",\"metadata\":{");
    if revision != 0 {
        write!(out, r#""resourceVersion":"{revision}","#).expect("writing to memory cannot fail");
    }
    out.extend_from_slice(members);
    out.extend_from_slice(b"}}");
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use objects::object::{IndexedMetadata, encode};
    use serde_json::{Value, json};

    use super::*;

    fn entry() -> Entry {
        let value = Bytes::from(encode(&json!({
            "apiVersion": "v1", "kind": "Pod", "metadata": {"name": "a"}, "spec": {"x": 1},
        })));
        let indexed = IndexedMetadata::read(&value).unwrap();
        Entry::new(value, 5, &indexed, &[])
    }

    fn read(fill: impl Fn(&mut Vec<u8>)) -> Value {
        let mut out = Vec::new();
        fill(&mut out);
        serde_json::from_slice(&out).unwrap()
    }

    #[test]
    fn items_have_no_kind_and_metadata_has_its_own() {
        let entry = entry();
        assert_eq!(
            read(|out| item_into(out, &entry).unwrap()),
            json!({"metadata": {"name": "a", "resourceVersion": "5"}, "spec": {"x": 1}})
        );
        assert_eq!(
            read(|out| object_into(out, &entry.spliced().unwrap())),
            json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "a", "resourceVersion": "5"}, "spec": {"x": 1}})
        );
        assert_eq!(
            read(|out| metadata_into(out, &entry, "v1", 9).unwrap()),
            json!({"kind": "PartialObjectMetadata", "apiVersion": "meta.k8s.io/v1", "metadata": {"name": "a", "resourceVersion": "9"}})
        );
    }
}
