//! Insertion of the resourceVersion into stored bytes.

use std::sync::LazyLock;

use bytes::Bytes;
use memchr::memmem::Finder;

const METADATA: &[u8] = b"\"metadata\":{";

/// Latest position in the value where the metadata may begin: apiVersion and kind are short names.
const HEADER_LIMIT: usize = 1024;

/// A stored object with its version, as three slices to copy.
#[derive(Clone, Debug)]
pub struct Spliced {
    pub head: Bytes,
    pub version: String,
    pub tail: Bytes,
}

/// Position for `"resourceVersion":"N",`: after the brace of the metadata. `None` if the value is
/// not in the stored form.
pub fn splice_offset(value: &[u8]) -> Option<usize> {
    let header = &value[..value.len().min(HEADER_LIMIT)];
    if !header.starts_with(b"{\"apiVersion\":") {
        return None;
    }
    static FINDER: LazyLock<Finder<'static>> = LazyLock::new(|| Finder::new(METADATA));
    FINDER.find(header).map(|start| start + METADATA.len())
}

/// True if the value is in the stored form, or close enough to be served as it is.
pub fn is_stored_form(value: &[u8]) -> bool {
    // Upstream ends its JSON with a line break, which would end a watch event too early.
    value.ends_with(b"}") && splice_offset(value).is_some()
}

/// The text to insert at `offset`, with a comma if members follow.
fn version_member(value: &[u8], offset: usize, revision: i64) -> String {
    let comma = if value.get(offset) == Some(&b'}') { "" } else { "," };
    format!("\"resourceVersion\":\"{revision}\"{comma}")
}

impl Spliced {
    /// Shares `value`; only the version's text is allocated. A value that is not in the stored form
    /// (written by another program) is passed on unchanged.
    pub fn new(value: &Bytes, revision: i64) -> Self {
        match splice_offset(value) {
            Some(offset) => Self {
                head: value.slice(..offset),
                version: version_member(value, offset, revision),
                tail: value.slice(offset..),
            },
            None => Self { head: value.clone(), version: String::new(), tail: Bytes::new() },
        }
    }

    pub fn len(&self) -> usize {
        self.head.len() + self.version.len() + self.tail.len()
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }
}

/// The whole object in one buffer.
pub fn splice(value: &Bytes, revision: i64) -> Bytes {
    let spliced = Spliced::new(value, revision);
    let mut out = Vec::with_capacity(spliced.len());
    out.extend_from_slice(&spliced.head);
    out.extend_from_slice(spliced.version.as_bytes());
    out.extend_from_slice(&spliced.tail);
    out.into()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::{Value, json};

    use super::super::encode;
    use super::*;

    fn any_json() -> impl Strategy<Value = Value> {
        let leaf = prop_oneof![
            Just(Value::Null),
            any::<bool>().prop_map(Value::from),
            any::<i64>().prop_map(Value::from),
            ".{0,12}".prop_map(Value::from),
        ];
        leaf.prop_recursive(3, 24, 4, |inner| {
            prop_oneof![
                proptest::collection::vec(inner.clone(), 0..4).prop_map(Value::from),
                proptest::collection::btree_map("[a-zA-Z\"\\\\]{0,8}", inner, 0..4)
                    .prop_map(|map| Value::Object(map.into_iter().collect())),
            ]
        })
    }

    proptest! {
        /// Splicing into the encoded bytes is the same as setting the field before encoding.
        #[test]
        fn splice_equals_setting_the_field(
            labels in proptest::collection::btree_map("[a-z]{1,6}", ".{0,10}", 0..4),
            spec in any_json(),
            revision in 1i64..i64::MAX,
            version in "[a-z0-9/.]{1,30}",
            named in any::<bool>(),
        ) {
            let mut object = json!({
                "apiVersion": version, "kind": "Thing", "metadata": {}, "spec": spec,
            });
            if named {
                object["metadata"] = json!({"name": "x", "labels": labels});
            }
            let stored = Bytes::from(encode(&object));
            object["metadata"]["resourceVersion"] = json!(revision.to_string());
            let read: Value = serde_json::from_slice(&splice(&stored, revision)).unwrap();
            prop_assert_eq!(&read, &object);
            // The version is never stored, and encoding again gives the same bytes.
            prop_assert_eq!(Bytes::from(encode(&read)), stored);
        }
    }

    #[test]
    fn foreign_values_pass_unchanged() {
        let foreign = Bytes::from_static(b"k8s\0\x0a\x09");
        assert_eq!(splice_offset(&foreign), None);
        assert_eq!(splice(&foreign, 3), foreign);
        let stored = br#"{"apiVersion":"v1","kind":"Pod","metadata":{"name":"a"}}"#;
        assert!(is_stored_form(stored) && !is_stored_form(&foreign));
        assert!(!is_stored_form(&[stored, &b"\n"[..]].concat()));
    }
}
