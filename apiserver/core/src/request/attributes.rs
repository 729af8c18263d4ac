//! The attributes of a request that authorization, audit and flow control decide on.

use std::borrow::Cow;
use std::net::IpAddr;

use http::{Extensions, HeaderMap, Uri};
use objects::Identity;
use objects::selector::FieldSelector;
use objects::validation::names;

use super::{Path, Query, ResourcePath};

/// Attributes of the request to authorize.
#[derive(Clone, Copy, Debug)]
pub struct Attributes<'a> {
    pub identity: &'a Identity,
    pub verb: &'a str,
    pub path: &'a Path,
    /// The request's path, for non-resource requests.
    pub uri_path: &'a str,
}

/// A request without its body.
pub struct Head<'a> {
    pub verb: &'a str,
    /// The path as authorizers see it.
    pub path: &'a Path,
    pub uri: &'a Uri,
    pub headers: &'a HeaderMap,
    pub extensions: &'a Extensions,
    pub is_long_running: bool,
}

impl Head<'_> {
    pub fn by<'a>(&'a self, identity: &'a Identity) -> Attributes<'a> {
        Attributes { identity, verb: self.verb, path: self.path, uri_path: self.uri.path() }
    }
}

/// The client's address, in the extensions of a request that came over TLS.
#[derive(Clone, Copy, Debug)]
pub struct ClientAddress(pub IpAddr);

/// The path as authorizers see it: with the selectors of a request for many objects, and with the name
/// if a list or watch selects one.
pub fn target<'a>(path: &'a Path, verb: &str, query: &Query) -> Cow<'a, Path> {
    let Path::Resource(resource) = path else { return Cow::Borrowed(path) };
    let selects = matches!(verb, "list" | "watch" | "deletecollection") && resource.name.is_empty();
    // `namespaces/a/namespaces/b` reaches b, for which a Role in a must not count.
    let is_outside = resource.group.is_empty()
        && resource.plural == "namespaces"
        && resource.namespace != resource.name;
    if !selects && !is_outside {
        return Cow::Borrowed(path);
    }
    let mut resource = resource.clone();
    if is_outside {
        resource.namespace.clear();
    }
    if selects {
        select(&mut resource, verb, query);
    }
    Cow::Owned(Path::Resource(resource))
}

fn select(resource: &mut ResourcePath, verb: &str, query: &Query) {
    resource.field_selector = query.get("fieldSelector").unwrap_or_default().to_owned();
    resource.label_selector = query.get("labelSelector").unwrap_or_default().to_owned();
    if verb != "deletecollection"
        && let Ok(selector) = FieldSelector::parse(&resource.field_selector)
        && let Some(name) = selector.exact("metadata.name")
        && names::path_segment(name).is_empty()
    {
        resource.name = name.to_owned();
    }
}
