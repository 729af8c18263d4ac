//! Matching of hosts and paths, as the Ingress API defines it.

use std::cmp::Reverse;
use std::collections::HashMap;

use super::views::{Spec, Target};

#[derive(Default)]
pub struct Routes<B> {
    /// The best match first. The host of rules without one is empty.
    hosts: HashMap<String, Vec<Path<B>>>,
    default: Option<B>,
}

struct Path<B> {
    /// A prefix has no slash at its end.
    text: String,
    is_exact: bool,
    backend: B,
}

/// The entries for a host: its own, then the wildcard's, which covers one label, then that for all hosts.
pub fn for_host<'a, T>(
    entries: &'a HashMap<String, T>,
    host: &str,
) -> impl Iterator<Item = &'a T> + use<'a, T> {
    let host = host.trim_end_matches('.').to_ascii_lowercase();
    let wildcard = host.split_once('.').and_then(|(_, domain)| entries.get(&format!("*.{domain}")));
    [entries.get(&host), wildcard, entries.get("")].into_iter().flatten()
}

impl<B> Routes<B> {
    /// Adds the spec of an Ingress. Among equal rules the earlier wins.
    pub fn insert(&mut self, spec: &Spec, mut resolve: impl FnMut(&Target) -> B) {
        if self.default.is_none() {
            self.default = spec.default_backend.as_ref().map(&mut resolve);
        }
        for rule in &spec.rules {
            let paths = self.hosts.entry(rule.host.clone()).or_default();
            for path in &rule.http.paths {
                let (text, is_exact) = (path.path.as_str(), path.path_type == "Exact");
                let text = if is_exact { text } else { text.trim_end_matches('/') }.to_owned();
                paths.push(Path { text, is_exact, backend: resolve(&path.backend) });
            }
            paths.sort_by_key(|path| Reverse((path.is_exact, path.text.len())));
        }
    }

    #[cfg(test)]
    pub fn add(&mut self, spec: &serde_json::Value, resolve: impl FnMut(&Target) -> B) {
        self.insert(&crate::objects::of(spec.clone()), resolve);
    }

    pub fn find(&self, host: &str, path: &str) -> Option<&B> {
        let found = for_host(&self.hosts, host).flatten().find(|rule| {
            let rest = path.strip_prefix(&rule.text);
            rest.is_some_and(|rest| rest.is_empty() || !rule.is_exact && rest.starts_with('/'))
        });
        found.map(|rule| &rule.backend).or(self.default.as_ref())
    }
}

/// True for a path with `..`, by which a backend would leave the prefix that was matched.
pub fn climbs(path: &str) -> bool {
    let path = path.to_ascii_lowercase().replace("%2e", ".").replace("%2f", "/");
    path.split('/').any(|segment| segment == "..")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_most_specific_rule_wins() {
        let mut routes = Routes::<String>::default();
        for (host, kind, path, backend) in [
            ("a.test", "Prefix", "/", "root"),
            ("a.test", "Prefix", "/api/", "api"),
            ("a.test", "Prefix", "/api", "later"),
            ("a.test", "Exact", "/api", "exact"),
            ("*.test", "Prefix", "/", "wildcard"),
            ("", "ImplementationSpecific", "/any", "any"),
        ] {
            let [backend, default] =
                [backend, "default"].map(|name| json!({"service": {"name": name}}));
            let http = json!({"paths": [{"pathType": kind, "path": path, "backend": backend}]});
            let spec = json!({"defaultBackend": default, "rules": [{"host": host, "http": http}]});
            routes.add(&spec, |backend| backend.service.clone().unwrap().name);
        }
        for (host, path, backend) in [
            ("A.test.", "/apis", "root"),
            ("a.test", "/api", "exact"),
            ("a.test", "/api/", "api"),
            ("a.test", "/api/v1", "api"),
            ("b.test", "/api", "wildcard"),
            ("c.b.test", "/", "default"),
            ("test", "/any/x", "any"),
        ] {
            assert_eq!(routes.find(host, path).unwrap(), backend, "{host}{path}");
        }
    }

    #[test]
    fn dot_segments_are_found_in_any_spelling() {
        assert_eq!(["/a/../b", "/a/%2E.%2fb", "/a/..b"].map(climbs), [true, true, false]);
    }
}
