//! Handlers of what is not plain storage: subresources, and resources that are answered and never
//! stored (bindings, reviews).
//!
//! A file per subject, each with its `ROUTES`; [`find`] looks them up. Which verbs a subresource has
//! is in the resource table, as discovery shows it.

mod access_review;
mod binding;
mod body;
mod component_status;
mod eviction;
mod finalize;
mod identity_review;
mod log;
mod pod_part;
mod scale;
mod status;
mod token;

use std::sync::Arc;

use futures::future::BoxFuture;
use http::Method;
use resources::Status;
use resources::resource::Verb;

use crate::call::Call;
use crate::registry::Kind;
use crate::response::Reply;

const TABLE: [&[Route]; 11] = [
    access_review::ROUTES,
    binding::ROUTES,
    component_status::ROUTES,
    eviction::ROUTES,
    finalize::ROUTES,
    identity_review::ROUTES,
    log::ROUTES,
    pod_part::ROUTES,
    scale::ROUTES,
    status::ROUTES,
    token::ROUTES,
];

/// Matches every resource that lists the subresource.
const ANY: (&str, &str) = ("*", "*");

/// Answers one call; the last argument takes texts for `Warning` headers.
pub type Handler = for<'a> fn(&'a Call, &'a Arc<Kind>, &'a mut Vec<String>) -> BoxFuture<'a, Reply>;

pub struct Route {
    /// Group and plural.
    resource: (&'static str, &'static str),
    /// Empty for the resource itself.
    subresource: &'static str,
    verb: Verb,
    handler: Handler,
}

impl Route {
    const fn new(
        resource: (&'static str, &'static str),
        subresource: &'static str,
        verb: Verb,
        handler: Handler,
    ) -> Self {
        Self { resource, subresource, verb, handler }
    }

    fn serves(&self, kind: &Kind, subresource: &str, verb: Verb) -> bool {
        self.verb == verb
            && self.subresource == subresource
            && (self.resource == ANY || kind.is(self.resource.0, self.resource.1))
    }
}

/// The handler of a subresource, or of a resource that is not stored (with an empty `subresource`).
pub fn find(kind: &Kind, subresource: &str, verb: Verb) -> Option<Handler> {
    let mut routes = TABLE.iter().copied().flatten();
    routes.find(|route| route.serves(kind, subresource, verb)).map(|route| route.handler)
}

/// Serves a subresource.
pub async fn serve(call: &Call, kind: &Arc<Kind>, warnings: &mut Vec<String>) -> Reply {
    let name = call.path.subresource.as_str();
    let Some(listed) = kind.row.subresource(name) else {
        if kind.row.custom.is_some() {
            return Err(Status::not_found(kind.target(&call.path.name)));
        }
        return Err(Status::no_such_resource());
    };
    let verb = match call.method {
        Method::GET | Method::HEAD => Verb::Get,
        Method::POST => Verb::Create,
        Method::PUT => Verb::Update,
        Method::PATCH => Verb::Patch,
        Method::DELETE => Verb::Delete,
        _ => return Err(Status::method_not_allowed()),
    };
    if !listed.verbs.contains(&verb) {
        return Err(Status::method_not_allowed());
    }
    let handler = find(kind, name, verb).ok_or_else(Status::no_such_resource)?;
    handler(call, kind, warnings).await
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cache::ResourceCache;

    /// Discovery lists nothing that has no handler.
    #[test]
    fn every_listed_subresource_has_a_handler() {
        for row in resources::resource::builtin() {
            let kind = Kind::new(row.clone(), Arc::new(ResourceCache::new(row.clone())));
            for subresource in &row.subresources {
                for verb in &subresource.verbs {
                    let found = find(&kind, &subresource.name, *verb);
                    assert!(found.is_some(), "{}/{} {verb:?}", row.plural, subresource.name);
                }
            }
            let stored = row.verbs.contains(&Verb::Get);
            assert!(stored || find(&kind, "", Verb::Create).is_some(), "{}", row.plural);
        }
    }
}
