//! The guards that other controllers would put before a route. This proxy enforces none, so such a route is closed.

use http_ports::Subject;
use kube::api::ObjectMeta;

use super::build::Context;
use super::caches::Kind;
use super::front::Assembly;
use super::views::{Gateway, Listener, Route};

/// Names Kong's plugins, among which are all its logins.
const KONG_PLUGINS: &str = "konghq.com/plugins";

/// The reason to close a route at one listener of `assembly.owners[owner]`, with the ways out.
pub fn closure(
    context: &Context<'_, '_>,
    (assembly, owner): (&Assembly<'_>, usize),
    listener: &Listener,
    (kind, route): (Kind, &Route),
) -> Option<String> {
    let has_plugins = |metadata: &ObjectMeta| {
        metadata.annotations.as_ref().is_some_and(|all| all.contains_key(KONG_PLUGINS))
    };
    let has_service_with_plugins = || {
        let services = &context.pass.objects.sources.services;
        let home = route.metadata.namespace.as_deref().unwrap_or_default();
        let backends = route.spec.rules.iter().flat_map(|rule| rule.backend_refs.iter());
        backends
            .filter_map(|backend| services.get(&backend.target.key(home)))
            .any(|service| has_plugins(&service.metadata))
    };
    if parent(Kind::Gateway, assembly.gateway).is_for_kong()
        && (has_plugins(&route.metadata) || has_service_with_plugins())
    {
        return Some(format!(
            "the built-in proxy cannot run the plugins of {KONG_PLUGINS}, which may guard this route; install Kong, \
             or remove the annotation from the route and its Services to serve it without them"
        ));
    }
    let objects = context.objects;
    if objects.guards.is_empty() {
        return None;
    }
    let owner = &assembly.owners[owner];
    let subjects = [
        subject(kind, &route.metadata),
        Subject { listener: Some(&listener.name), ..parent(owner.kind, owner.object) },
        // The listeners of a ListenerSet are its Gateway's too.
        Subject { listener: Some(&listener.name), ..parent(Kind::Gateway, assembly.gateway) },
    ];
    let hostnames = match &*route.spec.hostnames {
        [] => std::slice::from_ref(&listener.hostname),
        own => own,
    };
    let guard = objects.guards.iter().find(|guard| {
        let applies = |subject: &Subject<'_>| {
            guard.applies_to(subject)
                || guard.selects_across_namespaces(subject) && objects.grants.admit(guard, subject)
        };
        subjects.iter().any(applies) && hostnames.iter().any(|hostname| guard.concerns(hostname))
    })?;
    Some(format!(
        "the built-in proxy cannot enforce the {guard}, which guards this route; let the controller of that kind \
         serve the Gateway, or delete the policy to serve the route without a guard"
    ))
}

fn subject(kind: Kind, metadata: &ObjectMeta) -> Subject<'_> {
    let labels = metadata.labels.iter().flatten();
    Subject {
        kind: kind.name(),
        namespace: metadata.namespace.as_deref().unwrap_or_default(),
        name: metadata.name.as_deref().unwrap_or_default(),
        labels: labels.map(|(key, value)| (key.as_str(), value.as_str())).collect(),
        ..Subject::default()
    }
}

fn parent(kind: Kind, object: &Gateway) -> Subject<'_> {
    let mut subject = subject(kind, &object.metadata);
    let of_pods = object.spec.infrastructure.labels.iter();
    subject.labels.extend(of_pods.map(|(key, value)| (key.as_str(), value.as_str())));
    Subject { class: &object.spec.gateway_class_name, ..subject }
}
