//! The rules of one route, ready to serve.

use std::sync::Arc;
use std::time::Duration;

use client::ObjectKey;

use super::backends::{Reach, Resolver};
use super::caches::Kind;
use super::conditions::{Flaw, flaw};
use super::filters::{self, Filter};
use super::matches::Match;
use super::views::{self, Route};
use crate::edge::budget::Expressions;

pub struct Rule {
    pub route: (Kind, ObjectKey),
    pub index: usize,
    /// The cause, if it asks for what is not served. Such a rule stays, so that no wider one gets its requests.
    pub closure: Option<Box<str>>,
    pub filters: Box<[Filter]>,
    /// Those with a weight.
    pub targets: Box<[Target]>,
    /// `Some(ZERO)` turns off the usual timeouts too.
    pub timeout: Option<Duration>,
}

pub struct Target {
    pub weight: u32,
    pub filters: Box<[Filter]>,
    /// An unusable backend keeps its share of the requests, which fail.
    pub reach: Result<Reach, Box<str>>,
}

#[derive(Default)]
pub struct Compiled {
    pub rules: Vec<Arc<Rule>>,
    pub matches: Vec<Arc<Match>>,
    pub services: Vec<ObjectKey>,
    pub unresolved: Option<Flaw>,
    /// The first part that is not served.
    pub dropped: Option<Flaw>,
    /// False if no rule works.
    pub is_of_use: bool,
    pub note: Option<&'static str>,
}

impl Rule {
    pub fn choose(&self) -> Option<&Target> {
        if let [] | [_] = &*self.targets {
            return self.targets.first();
        }
        let total: u64 = self.targets.iter().map(|it| u64::from(it.weight)).sum();
        let mut draw = rand::random_range(0..total);
        self.targets
            .iter()
            .find(|it| draw.checked_sub(it.weight.into()).map(|rest| draw = rest).is_none())
    }

    /// True if a client gains nothing by passing for a request of the one rule at the other.
    pub fn is_like(&self, other: &Self) -> bool {
        let is_bare = |it: &Self| {
            it.closure.is_none()
                && it.filters.is_empty()
                && it.targets.iter().all(|one| one.filters.is_empty())
        };
        let backend = |it: &Target| it.reach.as_ref().ok().map(|reach| Arc::as_ptr(&reach.backend));
        let has_same_backends =
            || self.targets.iter().map(backend).eq(other.targets.iter().map(backend));
        std::ptr::eq(self, other) || is_bare(self) && is_bare(other) && has_same_backends()
    }
}

/// `guard` is the reason to close each rule that has a backend. A redirect gives nothing away.
pub fn compile(
    mut resolver: Resolver<'_, '_, '_>,
    route: &Route,
    expressions: &Expressions,
    guard: Option<&str>,
) -> Compiled {
    let (kind, mut all) = (resolver.from.kind, Compiled::default());
    // The API's default, for definitions that do not fill it in.
    let (any_rule, any_match) = ([views::Rule::default()], [views::Match::default()]);
    let rules = if route.spec.rules.is_empty() && kind == Kind::Http {
        &any_rule
    } else {
        &*route.spec.rules
    };
    for (index, view) in rules.iter().enumerate() {
        let mut rule = rule(&mut resolver, (kind, ObjectKey::of(route)), index, view);
        if let Some(guard) = guard.filter(|_| !view.backend_refs.is_empty()) {
            rule.closure = Some(guard.into());
        }
        let rule = Arc::new(rule);
        let mut note_drop = |cause: &str| {
            // The API demands these first words.
            all.dropped.get_or_insert_with(|| {
                flaw("UnsupportedValue", format!("Dropped Rule {index}: {cause}"))
            });
        };
        rule.closure.iter().for_each(|cause| note_drop(cause));
        if index > 0 && matches!(kind, Kind::Tls | Kind::Tcp) {
            note_drop("only the first rule of such a route is served");
        }
        let mut has_match = false;
        let matches = if view.matches.is_empty() { &any_match[..] } else { &view.matches };
        for (at, one) in matches.iter().enumerate() {
            let (read, fault) = Match::read(kind, one, rule.clone(), expressions);
            fault.iter().for_each(|cause| note_drop(&format!("matches[{at}]: {cause}")));
            has_match |= fault.is_none();
            // The filter of a closed rule may be a guard, whose requests no wider rule must get.
            all.matches.extend((fault.is_none() || rule.closure.is_some()).then(|| Arc::new(read)));
        }
        all.is_of_use |= has_match && rule.closure.is_none();
        if view.retry.is_some() || view.session_persistence.is_some() {
            all.note = Some("retry and sessionPersistence have no effect");
        }
        all.rules.push(rule);
    }
    Compiled { services: resolver.services, unresolved: resolver.unresolved, ..all }
}

fn rule(
    resolver: &mut Resolver<'_, '_, '_>,
    route: (Kind, ObjectKey),
    index: usize,
    view: &views::Rule,
) -> Rule {
    let mut closure = None;
    let mut read =
        |resolver: &mut Resolver<'_, '_, '_>, all: &[views::Filter], field: &dyn Fn() -> String| {
            let outcome = filters::read(resolver, all, field);
            outcome.map_err(|cause| _ = closure.get_or_insert(cause)).unwrap_or_default()
        };
    let filters = read(resolver, &view.filters, &|| format!("rules[{index}]"));
    let mut targets = Vec::new();
    for (at, one) in view.backend_refs.iter().enumerate() {
        let field = || format!("rules[{index}].backendRefs[{at}]");
        let (reach, filters) =
            (resolver.reach(&one.target, field), read(resolver, &one.filters, &field));
        let weight = u32::try_from(one.weight.unwrap_or(1)).unwrap_or_default();
        targets.extend((weight > 0).then_some(Target { weight, filters, reach }));
    }
    let timeout =
        timeout(view).map_err(|cause| _ = closure.get_or_insert(cause)).unwrap_or_default();
    Rule {
        route,
        index,
        closure: closure.map(Box::from),
        filters,
        targets: targets.into(),
        timeout,
    }
}

/// A request is sent once, so the shorter of the two counts.
fn timeout(view: &views::Rule) -> Result<Option<Duration>, String> {
    let texts = view.timeouts.iter().flat_map(|it| [&it.request, &it.backend_request]).flatten();
    let all =
        texts.map(|text| base::duration::parse(text).map_err(|error| format!("timeouts: {error}")));
    Ok(all.collect::<Result<Vec<_>, _>>()?.into_iter().min_by_key(|time| (time.is_zero(), *time)))
}
