//! Bounds on the nesting and size of an object, however it was made.
//!
//! Whatever multiplies its input (copies, defaults) asks a [`Budget`] before it allocates.

use serde_json::Value;

/// Maximum nesting of an object. serde_json reads 127 levels; the rest is for what surrounds an object:
/// two levels in a list or an AdmissionReview, three in a ConversionReview, four in a watched table.
pub const MAX_DEPTH: usize = 120;

/// Maximum number of values in an object or a body. The largest real objects (Endpoints of a thousand
/// addresses, schemas of custom resources) hold some ten thousand. A value can cost hundreds of bytes
/// of memory.
pub const MAX_VALUES: usize = 250_000;

/// Maximum bytes of an object's JSON: upstream's limit on bodies, and twice what etcd stores by default.
pub const MAX_BYTES: usize = 3 << 20;

/// Bytes after which a list of paths ends.
const MAX_PATH_BYTES: usize = 1 << 20;

/// The bound that something exceeds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Excess {
    #[error("exceeds the limit of {MAX_DEPTH} levels of nesting")]
    Depth,
    #[error("exceeds the limit of {MAX_VALUES} values")]
    Values,
    #[error("exceeds the limit of {MAX_BYTES} bytes")]
    Bytes,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Size {
    /// Levels of objects and lists; 0 for a scalar.
    pub depth: usize,
    pub values: usize,
    /// A lower bound on the length of the JSON: escapes and commas are left out, and a scalar other
    /// than a string counts as one byte.
    pub bytes: usize,
}

impl Size {
    pub const LIMIT: Self = Self { depth: MAX_DEPTH, values: MAX_VALUES, bytes: MAX_BYTES };

    pub fn of(value: &Value) -> Self {
        let empty = Self { depth: 1, values: 1, bytes: 2 };
        match value {
            Value::Null | Value::Bool(_) | Value::Number(_) => Self::scalar(1),
            Value::String(text) => Self::scalar(text.len() + 2),
            Value::Array(items) => items.iter().map(Self::of).fold(empty, Self::around),
            Value::Object(members) => members
                .iter()
                .map(|(name, value)| Self::of_member(name, value))
                .fold(empty, Self::around),
        }
    }

    /// The size of a value together with its name.
    pub fn of_member(name: &str, value: &Value) -> Self {
        let size = Self::of(value);
        Self { bytes: size.bytes + name.len() + 3, ..size }
    }

    /// The size of an object or a list that also holds `inner`.
    pub fn around(self, inner: Self) -> Self {
        Self {
            depth: self.depth.max(inner.depth + 1),
            values: self.values + inner.values,
            bytes: self.bytes + inner.bytes,
        }
    }

    pub fn check(self) -> Result<(), Excess> {
        self.check_change(Self::default())
    }

    /// The same after a change. What was beyond a bound before may stay there, but not grow.
    pub fn check_change(self, before: Self) -> Result<(), Excess> {
        if self.depth > MAX_DEPTH.max(before.depth) {
            Err(Excess::Depth)
        } else if self.values > MAX_VALUES.max(before.values) {
            Err(Excess::Values)
        } else if self.bytes > MAX_BYTES.max(before.bytes) {
            Err(Excess::Bytes)
        } else {
            Ok(())
        }
    }

    fn scalar(bytes: usize) -> Self {
        Self { depth: 0, values: 1, bytes }
    }
}

/// The values and bytes that may still be made.
#[derive(Debug)]
pub struct Budget {
    values: usize,
    bytes: usize,
}

impl Budget {
    pub fn new(size: Size) -> Self {
        Self { values: size.values, bytes: size.bytes }
    }

    pub fn take(&mut self, size: Size) -> Result<(), Excess> {
        self.values = self.values.checked_sub(size.values).ok_or(Excess::Values)?;
        self.bytes = self.bytes.checked_sub(size.bytes).ok_or(Excess::Bytes)?;
        Ok(())
    }
}

/// Paths of fields for a message, as many as fit: each one repeats the keys above it, so all of them
/// can be far larger than the object.
#[derive(Debug, Default)]
pub struct Paths {
    paths: Vec<String>,
    bytes: usize,
}

impl Paths {
    /// The first path is always kept.
    pub fn push(&mut self, path: &str) {
        if self.bytes < MAX_PATH_BYTES {
            self.bytes += path.len() + 1;
            self.paths.push(path.to_owned());
        }
    }

    pub fn into_vec(self) -> Vec<String> {
        self.paths
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::decode::{Format, decode, json_up_to};
    use crate::patch::{self, PatchError};

    #[test]
    fn a_size_is_at_most_that_of_the_json() {
        for (value, depth, values, bytes) in [
            (json!(null), 0, 1, 1),
            (json!("ab"), 0, 1, 4),
            (json!([[], 1]), 2, 3, 5),
            (json!({"a": {"b": "c"}}), 2, 3, 15),
        ] {
            assert_eq!(Size::of(&value), Size { depth, values, bytes }, "{value}");
            assert!(bytes <= value.to_string().len());
        }
    }

    #[test]
    fn what_is_beyond_a_bound_may_stay_but_not_grow() {
        let limit = Size::LIMIT;
        assert_eq!(limit.check(), Ok(()));
        for (size, excess) in [
            (Size { depth: MAX_DEPTH + 1, ..limit }, Excess::Depth),
            (Size { values: MAX_VALUES + 1, ..limit }, Excess::Values),
            (Size { bytes: MAX_BYTES + 1, ..limit }, Excess::Bytes),
        ] {
            assert_eq!(size.check_change(limit), Err(excess));
            assert_eq!(size.check_change(size), Ok(()));
        }
    }

    #[test]
    fn copies_of_small_values_are_counted() {
        let target = json!({"a": vec![json!([]); MAX_VALUES / 2]});
        let copy = json!({"op": "copy", "from": "/a", "path": "/b"});
        assert!(patch::json(&target, &json!([copy])).is_ok());
        assert_eq!(patch::json(&target, &json!([copy, copy])), Err(PatchError::TooLarge));
    }

    #[test]
    fn aliases_of_a_long_text_are_counted() {
        let body = |aliases| format!("- &a {}\n{}", "x".repeat(100_000), "- *a\n".repeat(aliases));
        assert!(decode(Format::Yaml, body(10).as_bytes()).is_ok());
        assert!(decode(Format::Yaml, body(50).as_bytes()).is_err());
    }

    #[test]
    fn paths_of_duplicates_do_not_multiply_a_long_key() {
        let body = format!("{{\"{}\":{{{}\"a\":1}}}}", "k".repeat(100_000), "\"a\":1,".repeat(500));
        let decoded = decode(Format::Json, body.as_bytes()).unwrap();
        assert_eq!(decoded.duplicate_fields.len(), 11);
    }

    #[test]
    fn an_answer_is_read_up_to_a_number_of_values() {
        assert_eq!(json_up_to(b"[1,2]", 3).unwrap(), json!([1, 2]));
        let refusal = json_up_to(b"[1,2,3]", 3).unwrap_err().to_string();
        assert!(refusal.starts_with("more than 3 values"), "{refusal}");
    }

    #[test]
    fn built_in_defaults_end_beyond_the_bound() {
        let count = MAX_VALUES / 2;
        let mut pod = json!({"spec": {"containers": vec![json!({}); count]}});
        crate::schema::lookup("", "v1", "Pod").unwrap().default(&mut pod);
        assert_ne!(pod["spec"]["containers"][0], json!({}));
        assert_eq!(pod["spec"]["containers"][count - 1], json!({}));
        assert_eq!(Size::of(&pod).check(), Err(Excess::Values));
    }
}
