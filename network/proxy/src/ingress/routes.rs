//! The rules of all Ingresses, and the choice among them as the Ingress API defines it.

use std::cmp::Reverse;
use std::collections::HashMap;
use std::sync::{Arc, OnceLock};

use client::light::Secret;

use super::access::Access;
use super::canary::{Canary, Split};
use super::host::{for_host, wildcard};
use super::path::Path;
use super::pattern::Pattern;
use super::rewrite::Template;
use super::settings::{Https, Settings};
use super::views::{self, Ingress, Target};

/// A rule for this path is not redirected to HTTPS, because it serves to get the certificate.
const ACME_CHALLENGES: &str = "/.well-known/acme-challenge";

#[derive(Default)]
pub struct Routes<B> {
    /// The host of rules without one is empty.
    hosts: HashMap<String, Site<B>>,
    default: Option<Arc<Rule<B>>>,
}

#[derive(Default)]
struct Site<B> {
    /// The best match first.
    rules: Vec<Arc<Rule<B>>>,
    app_root: Option<Template>,
}

pub struct Rule<B> {
    pub pattern: Pattern,
    /// The pattern without the effects of annotations, by which a canary finds the rule.
    plain: Pattern,
    pub backend: B,
    pub canary: OnceLock<Canary<B>>,
    pub settings: Arc<Settings>,
    pub needs_https: bool,
    pub is_rewritten: bool,
    /// Such a rule stays, so that no wider one gets its requests.
    is_closed: bool,
}

#[derive(Debug, PartialEq)]
pub enum Miss {
    NoRule,
    /// The Ingress asks for a restriction that is not enforced.
    Closed,
    /// A backend could read the path as that of a rule with another backend or other restrictions.
    Ambiguous,
}

/// The reason and the message of an event.
pub type Warning = (&'static str, String);

/// The reason of an event, and the end of its message.
type CanaryRefusal = (&'static str, &'static str);

const NO_MAIN: CanaryRefusal =
    ("NoMainIngress", "create an Ingress that is no canary and has the same host, path and type");
const SECOND_CANARY: CanaryRefusal =
    ("Conflict", "the rule has an older canary; remove one of the two");
const OWN_RESTRICTIONS: CanaryRefusal =
    ("UnenforcedRestriction", "only the restrictions of the main Ingress apply; set them there");

impl<B: Default + PartialEq> Routes<B> {
    /// Adds an Ingress that is younger than all before it. Among equal rules the older wins.
    /// Canaries come after all others.
    pub fn insert(
        &mut self,
        ingress: &Ingress,
        secret: impl Fn(&str) -> Option<Arc<Secret>>,
        mut resolve: impl FnMut(&Target) -> B,
    ) -> Vec<Warning> {
        let (settings, mut warnings) = Settings::read(ingress, secret);
        if let Some(split) = &settings.canary {
            if let Some(access) = &settings.access {
                warnings.extend(self.insert_canary(ingress, access, split, resolve));
            }
            return warnings;
        }
        let settings = Arc::new(settings);
        let mut new_rule =
            |(pattern, is_closed): (Pattern, bool), host: &str, path: &views::Path| {
                let is_used = !is_closed && settings.redirect.is_none();
                Arc::new(Rule {
                    pattern,
                    plain: Pattern::new(path),
                    canary: OnceLock::new(),
                    backend: if is_used { resolve(&path.backend) } else { B::default() },
                    settings: settings.clone(),
                    needs_https: needs_https(ingress, settings.https, host, &path.path),
                    // As in ingress-nginx: many charts set `/` for both, and mean no change.
                    is_rewritten: settings.rewrite.as_ref().is_some_and(|to| to.text != path.path),
                    is_closed,
                })
            };
        if let Some(backend) = ingress.spec.default_backend.clone() {
            if self.default.is_none() {
                let all = views::Path { path: "/".to_owned(), path_type: String::new(), backend };
                let pattern = (Pattern::default(), settings.access.is_none());
                self.default = Some(new_rule(pattern, "", &all));
            } else {
                let message = "spec.defaultBackend is not served: an older Ingress has the \
                               default backend; use a rule with the path /";
                warnings.push(("Conflict", message.to_owned()));
            }
        }
        for rule in &ingress.spec.rules {
            let site = self.hosts.entry(rule.host.clone()).or_default();
            if settings.access.is_some() && site.app_root.is_none() {
                site.app_root.clone_from(&settings.app_root);
            }
            for path in &rule.http.paths {
                let Some(pattern) = pattern(path, &settings, &mut warnings) else { continue };
                if site.rules.iter().any(|older| older.pattern.repeats(&pattern.0)) {
                    let message = format!(
                        "{}{} is not served: an older Ingress or an earlier rule has the same \
                         host, path and type; change or remove one of the two",
                        rule.host, path.path
                    );
                    warnings.push(("Conflict", message));
                    continue;
                }
                site.rules.push(new_rule(pattern, &rule.host, path));
                site.rules.sort_by_key(|one| Reverse(one.pattern.rank()));
            }
        }
        warnings
    }

    /// Gives the backends of a canary to the rules with the same host, path and type.
    fn insert_canary(
        &mut self,
        ingress: &Ingress,
        access: &Access,
        split: &Arc<Split>,
        mut resolve: impl FnMut(&Target) -> B,
    ) -> Vec<Warning> {
        let mut warnings = vec![];
        let mut attach = |main: Option<&Arc<Rule<B>>>, place: &str, target: &Target| {
            let canary = Canary { backend: resolve(target), split: split.clone() };
            let outcome = main.ok_or(NO_MAIN).and_then(|main| main.set_canary(canary, access));
            if let Err((reason, why)) = outcome {
                warnings.push((reason, format!("the canary for {place} gets no requests: {why}")));
            }
        };
        if let Some(target) = &ingress.spec.default_backend {
            attach(self.default.as_ref(), "spec.defaultBackend", target);
        }
        for rule in &ingress.spec.rules {
            let mains = self.hosts.get(&rule.host).map_or(&[][..], |site| &site.rules);
            for path in &rule.http.paths {
                let plain = Pattern::new(path);
                let main = mains.iter().find(|main| main.plain.repeats(&plain));
                attach(main, &format!("{}{}", rule.host, path.path), &path.backend);
            }
        }
        warnings
    }

    pub fn find(&self, host: &str, path: &Path) -> Result<Arc<Rule<B>>, Miss> {
        let mut rules = path.readings.iter().map(|reading| self.rule(host, reading));
        let rule = rules.next().flatten().ok_or(Miss::NoRule)?;
        if rule.is_closed {
            return Err(Miss::Closed);
        }
        let is_clear = rules.flatten().all(|other| Arc::ptr_eq(rule, other) || rule.is_like(other));
        is_clear.then(|| Arc::clone(rule)).ok_or(Miss::Ambiguous)
    }

    /// The path to which the clients of `/` are sent.
    pub fn app_root(&self, host: &str) -> Option<&Template> {
        for_host(&self.hosts, host).next()?.app_root.as_ref()
    }

    fn rule(&self, host: &str, path: &str) -> Option<&Arc<Rule<B>>> {
        for_host(&self.hosts, host).find_map(|site| site.rule(path)).or(self.default.as_ref())
    }
}

impl<B> Site<B> {
    fn rule(&self, path: &str) -> Option<&Arc<Rule<B>>> {
        let at = self.rules.iter().position(|rule| rule.pattern.covers(path))?;
        let (best, mut rest) = (&self.rules[at], self.rules[at + 1..].iter());
        let guard =
            rest.find(|rule| best.pattern.yields_to(&rule.pattern) && rule.pattern.covers(path));
        guard.or(Some(best))
    }
}

impl<B: PartialEq> Rule<B> {
    /// `access` has the restrictions that the canary's own annotations ask for.
    fn set_canary(&self, canary: Canary<B>, access: &Access) -> Result<(), CanaryRefusal> {
        if access.is_restricted() && self.settings.access.as_ref() != Some(access) {
            return Err(OWN_RESTRICTIONS);
        }
        self.canary.set(canary).map_err(|_| SECOND_CANARY)
    }

    /// True if a client gains nothing by passing for a request of the one rule at the other.
    fn is_like(&self, other: &Self) -> bool {
        let (one, two) = (&self.settings, &other.settings);
        self.backend == other.backend
            && (self.is_closed, self.needs_https) == (other.is_closed, other.needs_https)
            && (&one.access, one.max_body) == (&two.access, two.max_body)
    }
}

/// The pattern of a path, and whether it is closed. `None` leaves the path out.
fn pattern(
    path: &views::Path,
    settings: &Settings,
    warnings: &mut Vec<Warning>,
) -> Option<(Pattern, bool)> {
    let is_restricted = settings.access.as_ref().is_none_or(Access::is_restricted);
    let plain = if is_restricted { Pattern::wide(path) } else { Pattern::new(path) };
    if settings.access.is_none() || !settings.is_regex {
        return Some((plain, settings.access.is_none()));
    }
    let pattern = plain.into_expression(&path.path).map(|pattern| (pattern, false));
    pattern.or_else(|| {
        let message = format!(
            "{} is not served: it is no regular expression, or one with look-around or \
             backreferences; use several paths instead",
            path.path
        );
        warnings.push(("InvalidPath", message));
        is_restricted.then(|| (Pattern::wide(path), true))
    })
}

fn needs_https(ingress: &Ingress, https: Https, host: &str, path: &str) -> bool {
    let is_named = |name: &String| name == host || Some(name) == wildcard(host).as_ref();
    let covers = |tls: &views::Tls| tls.hosts.is_empty() || tls.hosts.iter().any(is_named);
    let is_asked_for = match https {
        Https::Optional => false,
        Https::HostsWithTls => ingress.spec.tls.iter().any(covers),
        Https::AllHosts => true,
    };
    is_asked_for && !path.starts_with(ACME_CHALLENGES)
}
