//! The labels of a request, with the values that upstream gives them.

use http::Request;
use http::header::CONTENT_TYPE;

use crate::registry::Registry;
use crate::request::{Path, Query};

/// Paths without a resource that are counted by name, with all that lies below them.
const NAMED_PATHS: [&str; 7] =
    ["/healthz", "/livez", "/readyz", "/metrics", "/version", "/openapi/v2", "/openapi/v3"];
/// Subresources whose verb is `CONNECT`, whatever the method.
const CONNECTED: [&str; 5] = ["log", "exec", "portforward", "attach", "proxy"];

/// Borrowed from the request. Group, resource, subresource and version are the client's text until
/// [`Labels::served`] has checked them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Labels<'a> {
    pub(super) dry_run: &'static str,
    pub(super) group: &'a str,
    pub(super) resource: &'a str,
    pub(super) scope: &'static str,
    pub(super) subresource: &'a str,
    pub(super) verb: &'static str,
    pub(super) version: &'a str,
}

impl<'a> Labels<'a> {
    /// In the order of [`Labels::values`].
    pub(super) const NAMES: [&'static str; 7] =
        ["dry_run", "group", "resource", "scope", "subresource", "verb", "version"];

    /// `verb` is that of authorization.
    pub fn of<B>(request: &Request<B>, verb: &str, path: &'a Path, query: &Query) -> Self {
        let is_apply = || {
            let kind = request.headers().get(CONTENT_TYPE);
            kind.is_some_and(|kind| kind.as_bytes().starts_with(b"application/apply-patch"))
        };
        let reported = match verb {
            "get" | "head" => "GET",
            "list" => "LIST",
            "watch" => "WATCH",
            "create" | "post" => "POST",
            "update" | "put" => "PUT",
            "patch" if is_apply() => "APPLY",
            "patch" => "PATCH",
            "delete" | "deletecollection" => "DELETE",
            _ => "other",
        };
        let Path::Resource(path) = path else {
            let named = NAMED_PATHS.into_iter().find(|name| request.uri().path().starts_with(name));
            return Self { verb: reported, subresource: named.unwrap_or(""), ..Self::default() };
        };
        let scope = match (path.name.as_str(), path.namespace.as_str()) {
            ("", "") if verb != "create" => "cluster",
            ("", _) if verb != "create" => "namespace",
            _ => "resource",
        };
        let dry_run = match query.get("dryRun") {
            None => "",
            Some("All") => "All",
            Some(_) => "invalid",
        };
        let is_connected = CONNECTED.contains(&path.subresource.as_str());
        Self {
            dry_run,
            group: &path.group,
            resource: &path.plural,
            scope,
            subresource: &path.subresource,
            verb: if is_connected { "CONNECT" } else { reported },
            version: &path.version,
        }
    }

    pub(super) fn values(&self) -> [&'a str; 7] {
        let Self { dry_run, group, resource, scope, subresource, verb, version } = *self;
        [dry_run, group, resource, scope, subresource, verb, version]
    }

    /// Without the names that are not served: those are chosen by the client, and each would be a
    /// time series of its own.
    pub(super) fn served(self, registry: &Registry) -> Self {
        if self.resource.is_empty() {
            return self;
        }
        let Some(kind) = registry.kind(self.group, self.version, self.resource) else {
            return Self { verb: self.verb, scope: self.scope, ..Self::default() };
        };
        let is_known = self.verb == "CONNECT" || kind.row.subresource(self.subresource).is_some();
        if is_known { self } else { Self { subresource: "", ..self } }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::request::verb;

    #[test]
    fn requests_have_the_labels_of_upstream() {
        const PODS: &str = "/api/v1/namespaces/a/pods";
        let apply = "application/apply-patch+yaml";
        for (method, base, rest, kind, expected) in [
            ("GET", "/api/v1/pods", "", "", ",,pods,cluster,,LIST,v1"),
            ("GET", PODS, "", "", ",,pods,namespace,,LIST,v1"),
            ("GET", PODS, "?watch=1", "", ",,pods,namespace,,WATCH,v1"),
            ("HEAD", PODS, "/b", "", ",,pods,resource,,GET,v1"),
            ("POST", PODS, "?dryRun=All", "", "All,,pods,resource,,POST,v1"),
            ("POST", "/api/v1/nodes", "?dryRun=x", "", "invalid,,nodes,resource,,POST,v1"),
            ("PUT", PODS, "/b/status", "", ",,pods,resource,status,PUT,v1"),
            ("PATCH", PODS, "/b", "application/merge-patch+json", ",,pods,resource,,PATCH,v1"),
            ("PATCH", PODS, "/b", apply, ",,pods,resource,,APPLY,v1"),
            ("DELETE", PODS, "", "", ",,pods,namespace,,DELETE,v1"),
            ("GET", PODS, "/b/log", "", ",,pods,resource,log,CONNECT,v1"),
            ("POST", PODS, "/b/exec", "", ",,pods,resource,exec,CONNECT,v1"),
            ("ODD", "/apis/apps/v1/x", "", "", ",apps,x,cluster,,other,v1"),
            ("GET", "/readyz", "/etcd", "", ",,,,/readyz,GET,"),
            ("GET", "/anything", "", "", ",,,,,GET,"),
        ] {
            let request = Request::builder().method(method).uri(format!("{base}{rest}"));
            let request = request.header(CONTENT_TYPE, kind).body(()).unwrap();
            let path = Path::parse(request.uri().path());
            let query = Query::parse(request.uri().query());
            let verb = verb(request.method(), &path, query.has("watch"));
            let labels = Labels::of(&request, verb, &path, &query);
            assert_eq!(labels.values().join(","), expected, "{method} {base}{rest}");
        }
    }
}
