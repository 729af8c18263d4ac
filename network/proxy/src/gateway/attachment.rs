//! The attachment of routes to listeners, and their statuses.

use std::collections::{HashMap, HashSet};
use std::rc::Rc;

use base::order::Order;
use client::ObjectKey;

use super::backends::Resolver;
use super::build::Context;
use super::caches::Kind;
use super::conditions::{Condition, Flaw, flaw, settle};
use super::front::Assembly;
use super::grants::Referrer;
use super::guards;
use super::hosts::{self, overlap};
use super::listeners::Draft;
use super::policies::Policies;
use super::ports::Mode;
use super::rules::{Compiled, compile};
use super::views::{List, ParentStatus, Ref, Route, Text};
use super::{CONTROLLER, GROUP};
use crate::edge::budget::Expressions;
use crate::objects::namespace;

/// Matches times hosts times listeners, over the routes of one namespace.
const MAX_ENTRIES: usize = 200_000;
/// The API's limit.
const MAX_PARENTS: usize = 32;

pub struct Attacher<'a> {
    pub assemblies: Vec<Assembly<'a>>,
    /// The index of each parent's assembly, and its own in that. A ListenerSet that is refused has none.
    pub parents: HashMap<(Kind, ObjectKey), (usize, Option<usize>)>,
    pub policies: Policies,
    pub entries: HashMap<&'a str, usize>,
}

/// One route while it is attached.
struct Candidate<'a> {
    kind: Kind,
    route: &'a Route,
    expressions: &'a Expressions,
    /// By the assembly if that has a certificate for backends, by whether the bytes are opaque, and by the guard.
    compiled: HashMap<(Option<usize>, bool, Option<String>), Rc<Compiled>>,
    /// Several references may name one listener.
    joined: HashSet<[usize; 3]>,
}

impl<'a> Attacher<'a> {
    /// To be called from the oldest route to the youngest. Returns the entries for `status.parents`.
    pub fn attach(
        &mut self,
        context: &mut Context<'_, '_>,
        (kind, route): (Kind, &'a Route),
        expressions: &'a Expressions,
    ) -> List<ParentStatus> {
        let mut candidate = Candidate {
            kind,
            route,
            expressions,
            compiled: HashMap::new(),
            joined: HashSet::new(),
        };
        let (stored, mut entries) = (&route.status.parents, Vec::<ParentStatus>::new());
        for reference in &route.spec.parent_refs {
            let named = reference.kind_in(GROUP, Kind::Gateway.name());
            let Some(parent) =
                [Kind::Gateway, Kind::Set].into_iter().find(|it| Some(it.name()) == named)
            else {
                continue;
            };
            let parent_ref = Ref {
                group: Some(GROUP.into()),
                kind: Some(parent.name().into()),
                ..reference.clone()
            };
            let place = self.parents.get(&(parent, reference.key(namespace(route))));
            let Some(place) =
                place.filter(|_| entries.iter().all(|it| it.parent_ref != parent_ref))
            else {
                continue;
            };
            let wanted = self.judge(context, &mut candidate, reference, *place);
            let old = stored
                .iter()
                .find(|it| &*it.controller_name == CONTROLLER && it.parent_ref == parent_ref);
            let conditions =
                settle(wanted, old.map_or(&[], |it| &it.conditions), route.metadata.generation);
            entries.push(ParentStatus {
                parent_ref,
                controller_name: CONTROLLER.into(),
                conditions,
            });
        }
        let foreign = stored.iter().filter(|it| &*it.controller_name != CONTROLLER).count();
        entries.truncate(MAX_PARENTS.saturating_sub(foreign));
        merge(stored, entries, |it| (&it.controller_name, &it.parent_ref))
    }

    fn judge(
        &mut self,
        context: &mut Context<'_, '_>,
        candidate: &mut Candidate<'a>,
        reference: &Ref,
        (at, owner): (usize, Option<usize>),
    ) -> Vec<Condition> {
        let chosen = match owner {
            Some(owner) => choose(context, &self.assemblies[at], owner, candidate, reference),
            None => Err(flaw("NoMatchingParent", "the Gateway does not allow this ListenerSet")),
        };
        let (mut refusal, chosen) = (chosen.as_ref().err().cloned(), chosen.unwrap_or_default());
        let mut joins = Vec::new();
        for (owner, listener) in chosen {
            let draft = &self.assemblies[at].owners[owner].listeners[listener];
            let (hosts, is_opaque) =
                (hosts_at(candidate.route, draft), matches!(draft.served.mode, Mode::Passthrough));
            let guard = guards::closure(
                context,
                (&self.assemblies[at], owner),
                draft.spec,
                (candidate.kind, candidate.route),
            );
            joins.push((
                [at, owner, listener],
                hosts,
                self.compile(context, candidate, (at, is_opaque), guard),
            ));
        }
        // A guard may close it at only one of the listeners.
        let compiled = match joins.iter().find(|(.., it)| it.dropped.is_some()).or(joins.first()) {
            Some((.., compiled)) => compiled.clone(),
            None => self.compile(context, candidate, (at, candidate.kind == Kind::Tls), None),
        };
        joins.retain(|(place, ..)| !candidate.joined.contains(place));
        let cost: usize = joins.iter().map(|(_, hosts, it)| hosts.len() * it.matches.len()).sum();
        let used = self.entries.entry(namespace(candidate.route)).or_default();
        let mut note = compiled.note;
        if *used + cost > MAX_ENTRIES {
            let message = format!(
                "the routes of this namespace have more than {MAX_ENTRIES} matches, counted for each host and listener"
            );
            refusal = Some(flaw("TooManyMatches", message));
        } else {
            *used += cost;
            for (place @ [_, owner, listener], hosts, compiled) in joins {
                candidate.joined.insert(place);
                let draft = &mut self.assemblies[at].owners[owner].listeners[listener];
                if hosts.iter().any(|host| draft.served.streams.contains_key(*host)) {
                    note = Some(
                        "an older route has the same hosts at this listener, and gets their connections",
                    );
                }
                join(draft, candidate.kind, &hosts, &compiled);
            }
        }
        let (useless, partly) = if compiled.is_of_use {
            (None, &compiled.dropped)
        } else {
            (compiled.dropped.clone(), &None)
        };
        let refusal = refusal.or(useless);
        let mut conditions = vec![
            Condition::unless("Accepted", refusal.as_ref()).noting(note),
            Condition::unless("ResolvedRefs", compiled.unresolved.as_ref()),
        ];
        conditions.extend(Condition::given(
            "PartiallyInvalid",
            partly.as_ref().filter(|_| refusal.is_none()),
        ));
        conditions
    }

    fn compile(
        &mut self,
        context: &mut Context<'_, '_>,
        Candidate { kind, route, expressions, compiled, .. }: &mut Candidate<'a>,
        (at, is_opaque): (usize, bool),
        guard: Option<String>,
    ) -> Rc<Compiled> {
        let assembly = &self.assemblies[at];
        let new = || {
            let resolver = Resolver {
                context,
                policies: &self.policies,
                from: Referrer { kind: *kind, namespace: namespace(*route) },
                identity: &assembly.identity,
                services: Vec::new(),
                is_opaque,
                unresolved: None,
            };
            Rc::new(compile(resolver, route, expressions, guard.as_deref()))
        };
        let has_identity = !matches!(assembly.identity, Ok(None));
        let key = (has_identity.then_some(at), is_opaque, guard.clone());
        let compiled = compiled.entry(key).or_insert_with(new).clone();
        let gateway = ObjectKey::of(&**assembly.gateway);
        compiled.services.iter().for_each(|service| self.policies.note_use(&gateway, service));
        compiled
    }
}

/// The listeners that a reference names and that take the route, each after the index of its owner.
fn choose(
    context: &Context<'_, '_>,
    assembly: &Assembly<'_>,
    at: usize,
    Candidate { kind, route, .. }: &Candidate<'_>,
    reference: &Ref,
) -> Result<Vec<(usize, usize)>, Flaw> {
    let owner = &assembly.owners[at];
    let mut all = Vec::from_iter(owner.listeners.iter().enumerate());
    let mut keep = |test: &dyn Fn(&Draft<'_>) -> bool, reason, message: &str| {
        all.retain(|(_, draft)| test(draft));
        if all.is_empty() { Err(flaw(reason, message)) } else { Ok(()) }
    };
    let is_named = |it: &Draft<'_>| {
        reference.section_name.as_ref().is_none_or(|name| *name == it.spec.name)
            && reference.port.is_none_or(|port| port == it.spec.port)
    };
    keep(&is_named, "NoMatchingParent", "no listener has this sectionName and port")?;
    keep(
        &|it| it.kinds.contains(kind),
        "NotAllowedByListeners",
        "no listener takes this kind of route",
    )?;
    let homes = (namespace(&**owner.object), namespace(*route));
    let is_allowed =
        |it: &Draft<'_>| context.allows(&it.spec.allowed_routes.namespaces, "Same", homes);
    keep(
        &is_allowed,
        "NotAllowedByListeners",
        "no listener has this namespace in allowedRoutes.namespaces",
    )?;
    keep(
        &|it| !hosts_at(route, it).is_empty(),
        "NoMatchingListenerHostname",
        "no listener has any of spec.hostnames",
    )?;
    Ok(all.into_iter().map(|(listener, _)| (at, listener)).collect())
}

/// The keys of a route's hosts that a listener has any part of. They stay the route's own, which decide its rank.
fn hosts_at<'a>(route: &'a Route, listener: &Draft<'a>) -> Vec<&'a str> {
    let own = route.spec.hostnames.iter().map(|name| hosts::key(name));
    let own = own.chain(route.spec.hostnames.is_empty().then_some(""));
    let mut all = Vec::from_iter(own.filter(|key| overlap(key, listener.host())));
    all.order();
    all.dedup();
    all
}

fn join(draft: &mut Draft<'_>, kind: Kind, hosts: &[&str], compiled: &Compiled) {
    draft.routes += i64::from(compiled.is_of_use || compiled.dropped.is_none());
    for host in hosts {
        if matches!(kind, Kind::Http | Kind::Grpc) {
            let site = draft.served.sites.entry((*host).into()).or_default();
            compiled.matches.iter().for_each(|one| site.add(one));
        } else if let Some(rule) = compiled.rules.first() {
            draft.served.streams.entry((*host).into()).or_insert_with(|| rule.clone());
        }
    }
}

/// Replaces this controller's entries of a status. All keep their places, so that no two controllers reorder each
/// other's without end.
pub fn merge<T: Clone>(stored: &[T], mut ours: Vec<T>, key: fn(&T) -> (&Text, &Ref)) -> List<T> {
    let mut renew = |old: &T| match &**key(old).0 {
        CONTROLLER => ours.iter().position(|new| key(new) == key(old)).map(|at| ours.remove(at)),
        _ => Some(old.clone()),
    };
    let kept = Vec::from_iter(stored.iter().filter_map(&mut renew));
    kept.into_iter().chain(ours).collect()
}
