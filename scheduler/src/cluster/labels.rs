//! Labels of a pod or a namespace.

use std::collections::BTreeMap;

use client::cache::Term;

/// Labels in one string: key, NUL, value, NUL, and so on. A pod has few labels and every placed pod
/// keeps them; a map would take ten times the memory. The API allows NUL in neither keys nor
/// values.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Labels(Box<str>);

impl Labels {
    pub fn of(labels: Option<&BTreeMap<String, String>>) -> Self {
        let mut text = String::new();
        for (key, value) in labels.into_iter().flatten() {
            text.extend([key, "\0", value, "\0"]);
        }
        Self(text.into())
    }

    pub fn get(&self, key: &str) -> Option<&str> {
        self.pairs().find(|(known, _)| *known == key).map(|(_, value)| value)
    }

    /// The terms by which an object of this namespace is indexed.
    pub fn terms(&self, namespace: &str) -> Vec<Term> {
        self.pairs().map(|(key, value)| Term::label(namespace, key, value)).collect()
    }

    fn pairs(&self) -> impl Iterator<Item = (&str, &str)> {
        let mut parts = self.0.split_terminator('\0');
        std::iter::from_fn(move || Some((parts.next()?, parts.next()?)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_label_is_found_and_no_other() {
        let map: BTreeMap<String, String> =
            [("a", "1"), ("empty", ""), ("z/b", "a")].map(|(k, v)| (k.into(), v.into())).into();
        let labels = Labels::of(Some(&map));
        for (key, value) in &map {
            assert_eq!(labels.get(key), Some(&**value));
        }
        // A value is never found as a key.
        assert_eq!((labels.get("1"), labels.get(""), labels.get("b")), (None, None, None));
        assert_eq!(Labels::of(None).get("a"), None);
        assert_eq!(Labels::of(None), Labels::of(Some(&BTreeMap::new())));
    }
}
