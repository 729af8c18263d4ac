//! The rules of all Ingresses, and the choice among them as the Ingress API defines it.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::{Arc, OnceLock};

use client::ObjectKey;
use proxy_http::host::{for_host, for_named_host};
use proxy_http::path::Path;

use super::access::Access;
use super::annotations::Annotations;
use super::canary::{Canary, Split};
use super::client_check::{self, ClientCheck};
use super::https_only::{Https, SecuredHosts};
use super::links::Links;
use super::nginx_defaults;
use super::passthrough::{self, HostPassthrough};
use super::passwords::UserSecret;
use super::pattern::{Identity, Pattern, source};
use super::rewrite::Template;
use super::settings::Settings;
use super::tenants::{ChosenNames, HostCheck, HostChecks, Tenants};
use super::views::{self, Ingress, Target};
use crate::edge::budget::Expressions;
use crate::edge::expression::Steps;
use crate::objects::namespace;

/// A rule for this path is not redirected to HTTPS, because it serves to get the certificate.
pub const ACME_CHALLENGES: &str = "/.well-known/acme-challenge";

#[derive(Default)]
pub struct Routes<B> {
    /// The host of rules without one is empty. An alias shares the site of its host.
    hosts: HashMap<String, Arc<Site<B>>>,
    default: Option<Arc<Rule<B>>>,
    pub tenants: Tenants,
    /// Of all Ingresses, so it has to be set before the first is inserted.
    pub nginx_hosts: nginx_defaults::Hosts,
    /// Of all Ingresses too.
    pub hosts_with_tls: HashSet<String>,
    chosen_names: ChosenNames,
}

#[derive(Default)]
struct Site<B> {
    /// The longest first, then the oldest.
    rules: BTreeMap<(Reverse<usize>, usize), Arc<Rule<B>>>,
    patterns: HashSet<Identity>,
    /// The type and path of each rule. Annotations can make different patterns of the same.
    written: HashSet<(String, String)>,
    /// For canaries: the rules by their pattern without the effects of annotations.
    mains: HashMap<Identity, Arc<Rule<B>>>,
    app_root: Option<Template>,
    checks: HostChecks,
    passthrough: HostPassthrough<B>,
}

pub struct Rule<B> {
    pub ingress: ObjectKey,
    /// As the Ingress has it, so never an alias.
    host: String,
    pub written: views::Path,
    pub pattern: Pattern,
    pub host_check: HostCheck,
    pub backend: B,
    pub canary: OnceLock<Canary<B>>,
    pub settings: Arc<Settings>,
    pub needs_https: bool,
    pub has_hsts: bool,
    /// True if the Ingress wants the TLS connections for the rule's host unread.
    pub passes_tls: bool,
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
    /// The path is too long for the expressions of its host.
    TooCostly,
    /// The rule has `auth-url`, whose service may decide by the host, and another namespace has chosen that name.
    ForeignAlias,
}

/// The reason and the message of an event.
pub type Warning = (&'static str, String);
/// About one Ingress. A further one says that there are more.
pub const MAX_EVENTS: usize = 16;

/// The reason of an event, and the end of its message.
type CanaryRefusal = (&'static str, &'static str);

const NO_MAIN: CanaryRefusal =
    ("NoMainIngress", "create an Ingress that is no canary and has the same host, path and type");
const SECOND_CANARY: CanaryRefusal =
    ("Conflict", "the rule has an older canary; remove one of the two");
const FOREIGN_CREDENTIALS: CanaryRefusal = (
    "Conflict",
    "the main Ingress sends a client certificate or a snippet's headers; move the canary to its namespace",
);
const OWN_RESTRICTIONS: CanaryRefusal =
    ("UnenforcedRestriction", "only the restrictions of the main Ingress apply; set them there");

impl<B: Default + PartialEq> Routes<B> {
    /// Adds an Ingress that is younger than all before it. Among equal rules the older wins.
    /// Canaries come after all others.
    pub fn insert(
        &mut self,
        ingress: &Ingress,
        expressions: &Expressions,
        links: Links,
        secret: impl Fn(&str) -> Option<Arc<UserSecret>>,
        mut resolve: impl FnMut(&Target) -> B,
    ) -> Vec<Warning> {
        let check =
            client_check::is_asked_for(Annotations(ingress)).then(|| links.client_check.clone());
        let (settings, mut warnings) = Settings::read(ingress, expressions, links, secret);
        let passed_hosts = passthrough::hosts(ingress, &settings, &mut warnings);
        if let Some(split) = &settings.canary {
            if let Some(access) = &settings.access {
                warnings.extend(self.insert_canary(ingress, access, split, resolve));
            }
            return warnings;
        }
        self.tenants.add(ingress);
        self.chosen_names.add(ingress);
        let settings = Arc::new(settings);
        let secured = SecuredHosts::from_ingress(ingress);
        let mut new_rule = |(pattern, is_closed): (Pattern, bool),
                            host: &str,
                            path: &views::Path,
                            host_check: HostCheck| {
            let is_used = !is_closed && settings.redirect.is_none();
            let passes_tls = passed_hosts.contains(host);
            let is_tls_only = passes_tls && !settings.passthrough.allows_http;
            let has_nginx_tls = self.nginx_hosts.has_tls(ingress, host);
            let has_tls = has_nginx_tls || secured.has(host) || self.hosts_with_tls.contains(host);
            let is_redirected = match settings.https {
                Https::Usual => has_tls && !settings.only_redirects(),
                Https::Optional => false,
                Https::HostsWithTls => has_tls,
                Https::AllHosts => true,
            };
            Arc::new(Rule {
                ingress: ObjectKey::of(ingress),
                host: host.to_owned(),
                written: path.clone(),
                host_check,
                pattern,
                canary: OnceLock::new(),
                backend: if is_used { resolve(&path.backend) } else { B::default() },
                settings: settings.clone(),
                needs_https: (is_tls_only || is_redirected)
                    && !path.path.starts_with(ACME_CHALLENGES),
                has_hsts: has_nginx_tls,
                passes_tls,
                // As in ingress-nginx: many charts set `/` for both, and mean no change.
                is_rewritten: settings.rewrite.as_ref().is_some_and(|to| *to.text != *path.path),
                is_closed,
            })
        };
        if let Some(backend) = ingress.spec.default_backend.clone() {
            if self.default.is_none() {
                let all = views::Path { path: "/".to_owned(), path_type: String::new(), backend };
                let pattern = (Pattern::default(), settings.access.is_none());
                self.default = Some(new_rule(pattern, "", &all, HostCheck::default()));
            } else {
                let message = "spec.defaultBackend is not served: an older Ingress has the \
                               default backend; use a rule with the path /";
                warnings.push(("Conflict", message.to_owned()));
            }
        }
        for rule in &ingress.spec.rules {
            let site = self.hosts.entry(rule.host.clone()).or_default();
            let site = Arc::get_mut(site).expect("a host gets its aliases after its rules");
            let host_check = site.checks.join(namespace(ingress));
            if let Some(check) = &check {
                warnings.extend(site.checks.demand(&host_check, &rule.host, check));
            }
            if settings.access.is_some() && site.app_root.is_none() {
                site.app_root.clone_from(&settings.app_root);
            }
            for path in &rule.http.paths {
                let Some(pattern) = pattern(path, &settings, expressions, &mut warnings) else {
                    continue;
                };
                if site.has(path, &pattern.0) {
                    let message = format!(
                        "{}{} is not served: an older Ingress or an earlier rule has the same \
                         host, path and type; change or remove one of the two",
                        rule.host, path.path
                    );
                    warnings.push(("Conflict", message));
                    continue;
                }
                let new = new_rule(pattern, &rule.host, path, host_check.clone());
                warnings.extend(site.passthrough.add(&rule.host, &path.path, &new));
                site.push(path, new);
            }
        }
        warnings.extend(self.nginx_hosts.differences(ingress, &settings));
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
            let canary = Canary {
                namespace: namespace(ingress).into(),
                backend: resolve(target),
                split: split.clone(),
            };
            let outcome = main.ok_or(NO_MAIN).and_then(|main| main.set_canary(canary, access));
            if let Err((reason, why)) = outcome {
                warnings.push((reason, format!("the canary for {place} gets no requests: {why}")));
            }
        };
        if let Some(target) = &ingress.spec.default_backend {
            attach(self.default.as_ref(), "spec.defaultBackend", target);
        }
        for rule in &ingress.spec.rules {
            let site = self.hosts.get(&rule.host);
            for path in &rule.http.paths {
                let main = site.and_then(|site| site.mains.get(&Pattern::new(path).identity()));
                attach(main, &format!("{}{}", rule.host, path.path), &path.backend);
            }
        }
        warnings
    }

    pub fn find(&self, host: &str, path: &Path) -> Result<Arc<Rule<B>>, Miss> {
        let mut steps = Steps::default();
        let rules: Vec<_> =
            path.readings.iter().map(|reading| self.rule(host, reading, &mut steps)).collect();
        // An expression that was not tried may be the one with the restriction.
        if steps.are_spent() {
            return Err(Miss::TooCostly);
        }
        let mut rules = rules.into_iter();
        let rule = rules.next().flatten().ok_or(Miss::NoRule)?;
        if rule.is_closed {
            return Err(Miss::Closed);
        }
        if rule.settings.access.as_ref().is_some_and(|access| access.auth_service.is_some())
            && !self.chosen_names.has(&rule.ingress.namespace, &rule.host, host)
        {
            return Err(Miss::ForeignAlias);
        }
        let is_clear = rules.flatten().all(|other| Arc::ptr_eq(rule, other) || rule.is_like(other));
        is_clear.then(|| Arc::clone(rule)).ok_or(Miss::Ambiguous)
    }

    /// The rule that gets the TLS connections for a host unread.
    pub fn passthrough(&self, host: &str) -> Option<&Arc<Rule<B>>> {
        for_named_host(&self.hosts, host).next()?.passthrough.rule()
    }

    /// Serves all rules of `host` under a further name. The host must get no rules after this.
    pub fn add_alias(&mut self, alias: &str, host: &str) {
        if let Some(site) = self.hosts.get(host).cloned() {
            self.hosts.insert(alias.to_owned(), site);
        }
    }

    pub fn is_same_site(&self, one: &str, other: &str) -> bool {
        self.hosts.get(one).map(Arc::as_ptr) == self.hosts.get(other).map(Arc::as_ptr)
    }

    /// The check for which the handshakes of a host ask for a certificate.
    pub fn client_check(&self, host: &str) -> Option<&ClientCheck> {
        for_host(&self.hosts, host).next()?.checks.for_handshake()
    }

    pub fn has_host(&self, host: &str) -> bool {
        !host.is_empty() && self.hosts.contains_key(host)
    }

    pub fn has_rule_for_all(&self) -> bool {
        self.default.is_some() || self.hosts.contains_key("")
    }

    /// True if there is a rule for this host or for its wildcard.
    pub fn names(&self, host: &str) -> bool {
        for_named_host(&self.hosts, host).next().is_some()
    }

    /// True if such a rule covers the path, however a backend reads that.
    pub fn claims(&self, host: &str, path: &Path) -> bool {
        let mut steps = Steps::default();
        let is_covered = for_named_host(&self.hosts, host).any(|site| {
            site.app_root.is_some() && path.normal == "/"
                || path.readings.iter().any(|reading| site.rule(reading, &mut steps).is_some())
        });
        is_covered || steps.are_spent()
    }

    /// The path to which the clients of `/` are sent.
    pub fn app_root(&self, host: &str) -> Option<&Template> {
        for_host(&self.hosts, host).next()?.app_root.as_ref()
    }

    fn rule(&self, host: &str, path: &str, steps: &mut Steps) -> Option<&Arc<Rule<B>>> {
        for_host(&self.hosts, host)
            .find_map(|site| site.rule(path, steps))
            .or(self.default.as_ref())
    }
}

impl<B> Site<B> {
    fn has(&self, path: &views::Path, pattern: &Pattern) -> bool {
        self.patterns.contains(&pattern.identity())
            || self.written.contains(&(path.path_type.clone(), path.path.clone()))
    }

    fn push(&mut self, path: &views::Path, rule: Arc<Rule<B>>) {
        self.patterns.insert(rule.pattern.identity());
        self.written.insert((path.path_type.clone(), path.path.clone()));
        self.mains.entry(Pattern::new(path).identity()).or_insert_with(|| rule.clone());
        self.rules.insert((Reverse(rule.pattern.length), self.rules.len()), rule);
    }

    fn rule(&self, path: &str, steps: &mut Steps) -> Option<&Arc<Rule<B>>> {
        if let Some(exact) = self.rules.values().find(|rule| rule.pattern.is_exactly(path)) {
            return Some(exact);
        }
        let mut rules = self.rules.values();
        let best = rules.find(|rule| rule.pattern.covers(path, steps))?;
        let guard = rules
            .find(|rule| best.pattern.yields_to(&rule.pattern) && rule.pattern.covers(path, steps));
        guard.or(Some(best))
    }
}

impl<B: PartialEq> Rule<B> {
    /// `access` has the restrictions that the canary's own annotations ask for.
    fn set_canary(&self, canary: Canary<B>, access: &Access) -> Result<(), CanaryRefusal> {
        if access.is_restricted() && self.settings.access.as_ref() != Some(access) {
            return Err(OWN_RESTRICTIONS);
        }
        if canary.namespace != self.ingress.namespace && self.settings.may_send_credentials() {
            return Err(FOREIGN_CREDENTIALS);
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
    expressions: &Expressions,
    warnings: &mut Vec<Warning>,
) -> Option<(Pattern, bool)> {
    let is_restricted = settings.access.as_ref().is_none_or(Access::is_restricted);
    let plain =
        if is_restricted { Pattern::wide(path, settings.is_regex) } else { Pattern::new(path) };
    let source = source(&path.path).filter(|_| settings.access.is_some() && settings.is_regex);
    let Some(source) = source else { return Some((plain, settings.access.is_none())) };
    match expressions.get(&source) {
        Ok(expression) => Some((plain.with_expression(&path.path, expression), false)),
        Err(refusal) => {
            let message = format!("{} is not served: {}", path.path, refusal.explain());
            warnings.push(("InvalidPath", message));
            is_restricted.then_some((plain, true))
        }
    }
}
