//! Host names of listeners and routes.
//!
//! Each is kept as a key: `shop.test` as it is, the wildcard `*.shop.test` as `.shop.test`, and all hosts as the
//! empty text. A wildcard covers any number of labels.

use std::collections::HashMap;
use std::sync::Arc;

const MAX_NAME_BYTES: usize = 253;

pub type ByHost<T> = HashMap<Arc<str>, T>;

pub fn key(hostname: &str) -> &str {
    hostname.strip_prefix('*').unwrap_or(hostname)
}

pub fn covers(wider: &str, other: &str) -> bool {
    wider.is_empty() || wider == other || wider.starts_with('.') && other.ends_with(wider)
}

pub fn overlap(one: &str, other: &str) -> bool {
    covers(one, other) || covers(other, one)
}

/// The keys that cover a host, the most specific first.
pub fn covering(host: &str) -> impl Iterator<Item = &str> {
    let wildcards = host.match_indices('.').map(|(at, _)| &host[at..]);
    let named = std::iter::once(host).chain(wildcards);
    named.filter(|key| (1..=MAX_NAME_BYTES).contains(&key.len())).chain([""])
}

pub fn entries<'a, T>(all: &'a ByHost<T>, host: &str) -> impl Iterator<Item = &'a T> {
    covering(host).filter_map(|key| all.get(key))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wildcard_covers_several_labels_and_not_its_own_domain() {
        for (one, other, both) in [
            ("*.a.test", "x.y.a.test", true),
            ("*.y.a.test", "*.a.test", true),
            ("*.a.test", "a.test", false),
            ("*.a.test", "xa.test", false),
            ("", "*.test", true),
            ("a.test", "b.test", false),
        ] {
            assert_eq!(overlap(key(one), key(other)), both, "{one} {other}");
        }
        assert_eq!(Vec::from_iter(covering("x.a.test")), ["x.a.test", ".a.test", ".test", ""]);
    }
}
