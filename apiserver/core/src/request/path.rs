//! Request info: resource, name, subresource and verb, parsed from method and path. Used by
//! authorization, routing and metrics.

use std::borrow::Cow;

use http::Method;
use percent_encoding::percent_decode_str;

use super::Query;

/// A path under `/api/v1` or `/apis/{group}/{version}` that names a resource.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ResourcePath {
    pub group: String,
    pub version: String,
    pub namespace: String,
    pub plural: String,
    pub name: String,
    pub subresource: String,
    /// The deprecated form of a watch: `/api/v1/watch/pods` for `/api/v1/pods?watch=true`.
    pub watch: bool,
    /// Path segments after the subresource (`proxy/some/path`).
    pub rest: Vec<String>,
    /// Selectors of a request for many objects. Only set for authorizers.
    pub field_selector: String,
    pub label_selector: String,
}

impl ResourcePath {
    /// The path of an object that an authorizer is asked about.
    pub fn new(group: &str, version: &str, plural: &str, namespace: &str, name: &str) -> Self {
        let [group, version, plural, namespace, name] =
            [group, version, plural, namespace, name].map(str::to_owned);
        Self { group, version, plural, namespace, name, ..Self::default() }
    }

    /// True if this is a watch. As upstream, `watch=true` means nothing for one object.
    pub fn is_watched(&self, query: &Query) -> bool {
        self.watch || self.name.is_empty() && query.flag("watch")
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::large_enum_variant, reason = "nearly every request names a resource")]
pub enum Path {
    Resource(ResourcePath),
    Other,
}

impl Path {
    /// Parses a URI path. Segments are percent-decoded one by one, so an encoded slash stays part
    /// of its segment.
    pub fn parse(path: &str) -> Self {
        let segments: Vec<Cow<str>> = path
            .split('/')
            .filter(|segment| !segment.is_empty())
            .map(|segment| percent_decode_str(segment).decode_utf8_lossy())
            .collect();
        let (group, rest) = match segments.first().map(|first| &**first) {
            Some("api") => ("", &segments[1..]),
            Some("apis") if segments.len() > 1 => (&*segments[1], &segments[2..]),
            _ => return Self::Other,
        };
        let Some((version, rest)) = rest.split_first() else { return Self::Other };
        let (watch, rest) = match rest {
            [first, rest @ ..] if first == "watch" && !rest.is_empty() => (true, rest),
            rest => (false, rest),
        };
        let (namespace, rest) = match rest {
            // `namespaces/x` alone, or with one of its own subresources, is the namespace itself.
            [first, _, sub, ..]
                if first == "namespaces" && sub != "status" && sub != "finalize" =>
            {
                (&*rest[1], &rest[2..])
            }
            [first, name, ..] if first == "namespaces" => (&**name, rest),
            _ => ("", rest),
        };
        let Some((plural, rest)) = rest.split_first() else { return Self::Other };
        let mut rest = rest.iter().map(|segment| String::from(&**segment));
        Self::Resource(ResourcePath {
            group: group.to_owned(),
            version: String::from(&**version),
            watch,
            namespace: namespace.to_owned(),
            plural: String::from(&**plural),
            name: rest.next().unwrap_or_default(),
            subresource: rest.next().unwrap_or_default(),
            rest: rest.collect(),
            ..ResourcePath::default()
        })
    }
}

/// The verb for authorization and metrics, with upstream's names.
pub fn verb(method: &Method, path: &Path, watch: bool) -> &'static str {
    let Path::Resource(resource) = path else {
        return match method.as_str() {
            "GET" => "get",
            "HEAD" => "head",
            "POST" => "post",
            "PUT" => "put",
            "PATCH" => "patch",
            "DELETE" => "delete",
            "OPTIONS" => "options",
            _ => "unknown",
        };
    };
    let collection = resource.name.is_empty();
    match method.as_str() {
        "POST" => "create",
        "GET" | "HEAD" if watch => "watch",
        "GET" | "HEAD" if collection => "list",
        "GET" | "HEAD" => "get",
        "PUT" => "update",
        "PATCH" => "patch",
        "DELETE" if collection => "deletecollection",
        "DELETE" => "delete",
        _ => "",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn resource(path: &str) -> [String; 6] {
        let Path::Resource(found) = Path::parse(path) else { panic!("{path} names no resource") };
        [found.group, found.version, found.namespace, found.plural, found.name, found.subresource]
    }

    #[test]
    fn paths_name_resources() {
        let rows = [
            ("/api/v1/pods", ("", "v1", "", "pods", "", "")),
            ("/api/v1/namespaces/a/pods/b/log", ("", "v1", "a", "pods", "b", "log")),
            ("/api/v1/namespaces", ("", "v1", "", "namespaces", "", "")),
            ("/api/v1/namespaces/a", ("", "v1", "a", "namespaces", "a", "")),
            ("/api/v1/namespaces/a/finalize", ("", "v1", "a", "namespaces", "a", "finalize")),
            ("/api/v1/nodes/n/status", ("", "v1", "", "nodes", "n", "status")),
            ("/apis/apps/v1/namespaces/a/deployments/", ("apps", "v1", "a", "deployments", "", "")),
            ("/api/v1/nodes/a%2Fb", ("", "v1", "", "nodes", "a/b", "")),
        ];
        for (path, (group, version, namespace, plural, name, subresource)) in rows {
            let expected = [group, version, namespace, plural, name, subresource];
            assert_eq!(resource(path), expected, "{path}");
        }
        for (path, watch) in [
            ("/api/v1/watch/namespaces/a/pods", true),
            ("/apis/apps/v1/watch/deployments", true),
            ("/api/v1/namespaces/watch/pods", false),
        ] {
            let Path::Resource(found) = Path::parse(path) else { panic!("{path}") };
            assert_eq!((found.watch, found.plural != "watch"), (watch, true), "{path}");
        }
        for path in ["/", "/api", "/apis", "/apis/apps", "/api/v1", "/apis/apps/v1", "/version"] {
            assert_eq!(Path::parse(path), Path::Other, "{path}");
        }
    }

    #[test]
    fn verbs_follow_method_and_scope() {
        let collection = Path::parse("/api/v1/pods");
        let object = Path::parse("/api/v1/namespaces/a/pods/b");
        let rows = [
            (Method::GET, &collection, false, "list"),
            (Method::GET, &collection, true, "watch"),
            (Method::GET, &object, false, "get"),
            (Method::DELETE, &collection, false, "deletecollection"),
            (Method::DELETE, &object, false, "delete"),
            (Method::PATCH, &object, false, "patch"),
            (Method::GET, &Path::Other, false, "get"),
        ];
        for (method, path, watch, expected) in rows {
            assert_eq!(verb(&method, path, watch), expected);
        }
    }
}
