//! A Bloom filter of an object's labels, in one word.
//!
//! A list with a selector is bound by cache misses, and reading one label takes three. With this, most objects
//! are ruled out without that.

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

use objects::object::IndexedMetadata;
use objects::selector::{LabelSelector, Operator};

#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct LabelBits(u64);

impl LabelBits {
    pub fn of_object(object: &IndexedMetadata) -> Self {
        Self::of(object.labels.iter().map(|(key, value)| (&**key, &**value)))
    }

    fn of<'a>(labels: impl Iterator<Item = (&'a str, &'a str)>) -> Self {
        let hashes = labels.map(|label| BuildHasherDefault::<DefaultHasher>::new().hash_one(label));
        Self(hashes.fold(0, |bits, hash| bits | (1 << (hash % 64)) | (1 << (hash >> 58))))
    }

    /// The labels that every selected object has.
    pub fn required_by(selector: &LabelSelector) -> Self {
        Self::of(selector.requirements().iter().filter_map(|one| {
            match (one.operator(), one.values()) {
                (Operator::Equals | Operator::In, [value]) => Some((one.key(), value.as_str())),
                _ => None,
            }
        }))
    }

    pub fn may_contain(self, required: Self) -> bool {
        self.0 & required.0 == required.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_match_is_ruled_out_and_most_others_are() {
        let object = LabelBits::of([("app", "web"), ("tier", "")].into_iter());
        let passes = |text: &str| {
            object.may_contain(LabelBits::required_by(&LabelSelector::parse(text).expect("valid")))
        };
        for text in ["", "app=web,tier=", "app in (web)", "app in (db,web)", "app!=db", "!x"] {
            assert!(passes(text), "{text}");
        }
        assert!((0..100).filter(|number| passes(&format!("app={number}"))).count() < 10);
    }
}
