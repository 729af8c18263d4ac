//! Authorization of a request in the chain.

use std::borrow::Cow;

use objects::selector::FieldSelector;
use objects::validation::names;
use resources::Status;

use super::{Attributes, Path, ResourcePath};
use crate::authz::Decision;
use crate::registry::Query;
use crate::state::State;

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

/// Decides. A permission whose write this server has acknowledged counts at once.
pub async fn decide(state: &State, attributes: &Attributes<'_>) -> Decision {
    let registry = &state.registry;
    let seen = registry.reflector.revision();
    let decision = state.authorizer.authorize(attributes).await;
    if decision.is_allowed()
        || seen >= registry.storage.known_revision()
        || registry.catch_up().await.is_err()
    {
        return decision;
    }
    state.authorizer.authorize(attributes).await
}

/// 403 unless the request is allowed.
pub async fn require(state: &State, attributes: &Attributes<'_>) -> Result<(), Status> {
    match decide(state, attributes).await {
        Decision::Allow(_) => Ok(()),
        refused => Err(crate::authz::forbidden(attributes, refused.reason())),
    }
}
