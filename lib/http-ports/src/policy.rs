//! A policy that another controller attaches to objects of Gateway API, and the objects to which it applies.

use std::fmt;

use objects::selector::{LabelSelector, Requirement};
use serde_json::Value;

use crate::guard_kinds::{GuardKind, ISTIO, KONG};

const GATEWAY_API: [&str; 2] = ["gateway.networking.k8s.io", "gateway.networking.x-k8s.io"];
/// The end of the labels that name the Gateway on the pods which Istio runs for it.
const GATEWAY_LABEL: &str = "/gateway-name";
/// The namespace whose policies Istio applies in all namespaces, by default.
const ISTIO_ROOT: &str = "istio-system";
/// Parts of the names of kinds that may keep clients out.
const GUARD_WORDS: [&str; 3] = ["Auth", "Security", "AccessPolicy"];

/// A policy that the built-in proxy does not carry out.
///
/// A policy whose reach is in doubt is taken to apply: a selector of namespaces selects all, as does an invalid one,
/// and of a guard's rules only the hosts count.
#[derive(Clone, Debug)]
pub struct Policy {
    pub kind: String,
    /// Empty for a kind without namespaces.
    pub namespace: String,
    pub name: String,
    pub effect: Effect,
    targets: Vec<Target>,
    /// The patterns of the only hosts that it concerns.
    hosts: Option<Vec<String>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    /// It keeps clients out, so the proxy closes its routes.
    Guard,
    /// Its kind is named like a guard, but the proxy does not watch that kind.
    UnknownGuard,
    Other,
}

/// A Gateway, a ListenerSet or a route.
#[derive(Default)]
pub struct Subject<'a> {
    pub kind: &'a str,
    pub namespace: &'a str,
    pub name: &'a str,
    /// One of its listeners. `None` stands for any part.
    pub listener: Option<&'a str>,
    /// Empty unless it is a Gateway.
    pub class: &'a str,
    /// With those of a Gateway's `infrastructure`.
    pub labels: Vec<(&'a str, &'a str)>,
}

type Labels = Vec<(String, String)>;

#[derive(Clone, Debug)]
enum Target {
    Named {
        kind: String,
        name: String,
        section: Option<String>,
    },
    Selected {
        kind: String,
        selector: LabelSelector,
        /// True if it selects in other namespaces too.
        is_wide: bool,
    },
    /// The pods that Istio would run for a Gateway.
    Pods(Labels),
    /// All Gateways that were meant for Kong.
    Kong,
}

impl Policy {
    /// `None` for an object that is no policy, or that has no target in Gateway API.
    pub fn from_object(group: &str, kind: &str, object: &Value) -> Option<Self> {
        let known = GuardKind::find(group, kind);
        let is_of_istio = group.ends_with(ISTIO);
        if known.is_none() && !is_of_istio && !kind.ends_with("Policy") {
            return None;
        }
        let effect = match known {
            Some(known) if known.guards(object) => Effect::Guard,
            None if !is_of_istio && GUARD_WORDS.iter().any(|word| kind.contains(word)) => {
                Effect::UnknownGuard
            }
            Some(_) | None => Effect::Other,
        };
        let spec = &object["spec"];
        let namespace = text(&object["metadata"]["namespace"]);
        let references: Vec<&Value> = elements(&spec["targetRefs"])
            .chain(elements(&spec["targetSelectors"]))
            .chain(spec.get("targetRef"))
            .collect();
        let mut targets: Vec<Target> =
            references.iter().filter_map(|one| Target::from_reference(one, &namespace)).collect();
        if is_of_istio && references.is_empty() {
            let selector = spec.get("workloadSelector").map(|pods| &pods["labels"]);
            let labels = labels(selector.unwrap_or(&spec["selector"]["matchLabels"]));
            // Most of Istio's objects have no selector and do not concern a Gateway.
            if effect == Effect::Guard || !labels.is_empty() {
                targets.push(Target::Pods(labels));
            }
        }
        if group == KONG && known.is_some() && object["metadata"]["labels"]["global"] == "true" {
            targets.push(Target::Kong);
        }
        (!targets.is_empty()).then(|| Self {
            kind: kind.to_owned(),
            namespace,
            name: text(&object["metadata"]["name"]),
            effect,
            targets,
            hosts: if is_of_istio { denied_hosts(spec) } else { None },
        })
    }

    /// A namespace's policy reaches into others only from Istio's root, so a tenant cannot close another's routes.
    pub fn applies_to(&self, subject: &Subject<'_>) -> bool {
        let is_local = self.namespace == subject.namespace;
        let is_in_reach = is_local || self.namespace == ISTIO_ROOT;
        self.targets.iter().any(|target| match target {
            Target::Named { kind, name, .. } if kind == "GatewayClass" => {
                is_in_reach && subject.kind == "Gateway" && name == subject.class
            }
            Target::Named { kind, name, section } => {
                let sections = section.as_deref().zip(subject.listener);
                is_local
                    && kind == subject.kind
                    && name == subject.name
                    && sections.is_none_or(|(wanted, own)| wanted == own)
            }
            Target::Selected { .. } => is_local && target.selects(subject),
            Target::Pods(labels) => is_in_reach && subject.has_pods_with(labels),
            Target::Kong => subject.is_for_kong(),
        })
    }

    /// True if it applies to a subject in another namespace, provided that a ReferenceGrant there allows it.
    pub fn selects_across_namespaces(&self, subject: &Subject<'_>) -> bool {
        self.targets.iter().any(|target| {
            matches!(target, Target::Selected { is_wide: true, .. }) && target.selects(subject)
        })
    }

    /// `hostname` is a route's or a listener's. It may begin with `*`, and is empty for all hosts.
    pub fn concerns(&self, hostname: &str) -> bool {
        let hostname = if hostname.is_empty() { "*" } else { hostname };
        self.hosts.as_ref().is_none_or(|all| all.iter().any(|pattern| overlaps(pattern, hostname)))
    }
}

impl fmt::Display for Policy {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { kind, namespace, name, .. } = self;
        let slash = if namespace.is_empty() { "" } else { "/" };
        write!(formatter, "{kind} {namespace}{slash}{name}")
    }
}

impl Target {
    fn from_reference(reference: &Value, home: &str) -> Option<Self> {
        let is_in_group =
            reference["group"].as_str().is_none_or(|group| GATEWAY_API.contains(&group));
        let is_local = reference["namespace"].as_str().is_none_or(|namespace| namespace == home);
        let kind = reference["kind"].as_str().filter(|_| is_in_group && is_local)?;
        // Experimental kinds have this prefix.
        let kind = kind.trim_start_matches('X').to_owned();
        Some(match reference["name"].as_str() {
            Some(name) => {
                let section = reference["sectionName"].as_str().map(str::to_owned);
                Self::Named { kind, name: name.to_owned(), section }
            }
            None => Self::Selected {
                kind,
                selector: LabelSelector::from_object(Some(reference))
                    .unwrap_or_else(|_| LabelSelector::everything()),
                is_wide: reference["namespaces"]["from"]
                    .as_str()
                    .is_some_and(|from| from != "Same"),
            },
        })
    }

    /// The subject's namespace does not count here.
    fn selects(&self, subject: &Subject<'_>) -> bool {
        let Self::Selected { kind, selector, .. } = self else { return false };
        kind == subject.kind && selector.requirements().iter().all(|one| subject.meets(one))
    }
}

impl Subject<'_> {
    /// True for a Gateway whose class is named after Kong.
    pub fn is_for_kong(&self) -> bool {
        self.class.contains("kong")
    }

    fn has(&self, (key, value): &(String, String)) -> bool {
        self.labels.contains(&(key.as_str(), value.as_str()))
    }

    /// No label exempts a Gateway, since it may be one that only its pods have.
    fn meets(&self, requirement: &Requirement) -> bool {
        let mut own = self.labels.iter().filter(|(key, _)| *key == requirement.key()).peekable();
        let may_lack_it = self.kind == "Gateway" || own.peek().is_none();
        (may_lack_it && requirement.matches(None))
            || own.any(|&(_, value)| requirement.matches(Some(value)))
    }

    /// A selector that does not name the Gateway concerns it only if Istio was meant to run it.
    fn has_pods_with(&self, labels: &Labels) -> bool {
        let is_named = labels.iter().any(|(key, _)| key.ends_with(GATEWAY_LABEL));
        let is_met = |label: &(String, String)| match label.0.as_str() {
            key if key.ends_with(GATEWAY_LABEL) => label.1 == self.name,
            "gateway.networking.k8s.io/gateway-class-name" => label.1 == self.class,
            "service.istio.io/canonical-name" => label.1 == format!("{}-{}", self.name, self.class),
            "gateway.istio.io/managed" => true,
            _ => self.has(label),
        };
        self.kind == "Gateway"
            && (is_named || self.class.contains("istio"))
            && labels.iter().all(is_met)
    }
}

/// The hosts of an AuthorizationPolicy that names some in each rule. One that allows denies all other hosts too.
fn denied_hosts(spec: &Value) -> Option<Vec<String>> {
    if !matches!(spec["action"].as_str(), Some("DENY" | "CUSTOM")) {
        return None;
    }
    let mut hosts = Vec::new();
    for rule in elements(&spec["rules"]) {
        for to in filled(&rule["to"])? {
            let patterns = filled(&to["operation"]["hosts"])?.iter().filter_map(Value::as_str);
            let names = patterns.filter_map(|pattern| pattern.split(':').next());
            hosts.extend(names.map(str::to_ascii_lowercase));
        }
    }
    Some(hosts)
}

/// True if some host fits both. Istio's pattern may begin or end with `*`.
fn overlaps(pattern: &str, hostname: &str) -> bool {
    match (pattern.strip_prefix('*'), pattern.strip_suffix('*'), hostname.strip_prefix('*')) {
        (Some(end), _, Some(domain)) => domain.ends_with(end) || end.ends_with(domain),
        (Some(end), _, None) => hostname.ends_with(end),
        (None, Some(_), Some(_)) => true,
        (None, Some(start), None) => hostname.starts_with(start),
        (None, None, Some(domain)) => pattern.ends_with(domain),
        (None, None, None) => pattern == hostname,
    }
}

fn text(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}

fn elements(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

fn filled(list: &Value) -> Option<&Vec<Value>> {
    list.as_array().filter(|all| !all.is_empty())
}

fn labels(map: &Value) -> Labels {
    map.as_object().into_iter().flatten().map(|(key, value)| (key.clone(), text(value))).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn authorization(namespace: &str, spec: &Value) -> Option<Policy> {
        let object = json!({"metadata": {"namespace": namespace}, "spec": spec});
        Policy::from_object("security.istio.io", "AuthorizationPolicy", &object)
    }

    #[test]
    fn a_policy_applies_to_what_it_names_or_selects() {
        let door = |field: &str, value: &str| json!({"targetRef": {"kind": "Gateway", "name": "door", field: value}});
        let pods = |key: &str, value: &str| json!({"selector": {"matchLabels": {key: value}}});
        let selected = |team: &str| json!({"targetSelectors": [{"kind": "Gateway", "matchLabels": {"team": team}}]});
        let of_class = json!({"targetRefs": [{"kind": "GatewayClass", "name": "istio"}]});
        for (namespace, spec, class, expected) in [
            ("ns", door("sectionName", "https"), "coracle", true),
            ("ns", door("sectionName", "http"), "coracle", false),
            ("ns", door("group", "networking.istio.io"), "istio", false),
            ("tenant", door("namespace", "ns"), "istio", false),
            ("ns", selected("a"), "eg", true),
            ("ns", selected("b"), "eg", false),
            ("ns", pods("istio.io/gateway-name", "door"), "coracle", true),
            ("ns", pods("istio.io/gateway-name", "other"), "istio", false),
            ("ns", pods("team", "a"), "istio", true),
            ("ns", pods("app", "shop"), "istio", false),
            ("ns", json!({}), "istio", true),
            ("ns", json!({}), "coracle", false),
            ("tenant", json!({}), "istio", false),
            (ISTIO_ROOT, json!({}), "istio", true),
            (ISTIO_ROOT, of_class.clone(), "istio", true),
            ("tenant", of_class, "istio", false),
        ] {
            let gateway = Subject {
                kind: "Gateway",
                namespace: "ns",
                name: "door",
                listener: Some("https"),
                class,
                labels: vec![("team", "a")],
            };
            let applies =
                authorization(namespace, &spec).is_some_and(|policy| policy.applies_to(&gateway));
            assert_eq!(applies, expected, "{namespace} {spec} {class}");
        }
    }

    #[test]
    fn a_selector_spares_the_routes_that_miss_an_expression() {
        let labels = vec![("team", "a")];
        let route = Subject { kind: "HTTPRoute", namespace: "ns", labels, ..Subject::default() };
        for (key, operator, value, expected) in [
            ("team", "In", "a", true),
            ("team", "In", "b", false),
            ("team", "NotIn", "a", false),
            ("team", "NotIn", "b", true),
            ("team", "Exists", "", true),
            ("login", "Exists", "", false),
            ("team", "DoesNotExist", "", false),
            ("public", "DoesNotExist", "", true),
            ("team", "Above", "b", true),
        ] {
            let values: Vec<&str> = value.split_whitespace().collect();
            let expression = json!({"key": key, "operator": operator, "values": values});
            let selector = json!({"kind": "HTTPRoute", "matchExpressions": [expression]});
            let policy = authorization("ns", &json!({"targetSelectors": [selector]})).unwrap();
            assert_eq!(policy.applies_to(&route), expected, "{key} {operator} {value}");
        }
    }

    #[test]
    fn only_a_denial_with_hosts_in_each_rule_spares_other_hosts() {
        let rule = |host: &str| json!({"to": [{"operation": {"hosts": [host]}}]});
        for (action, rules, hostname, expected) in [
            ("CUSTOM", json!([rule("A.test:*")]), "a.test", true),
            ("CUSTOM", json!([rule("a.test")]), "b.test", false),
            ("DENY", json!([rule("a.test")]), "*.test", true),
            ("DENY", json!([rule("a.test")]), "*.other", false),
            ("DENY", json!([rule("a.test")]), "", true),
            ("DENY", json!([rule("*.a.test")]), "*.test", true),
            ("DENY", json!([rule("*.a.test")]), "b.a.test", true),
            ("DENY", json!([rule("a.*")]), "a.test", true),
            ("DENY", json!([rule("a.*")]), "b.test", false),
            ("DENY", json!([rule("a.test"), {"from": []}]), "b.test", true),
            ("ALLOW", json!([rule("a.test")]), "b.test", true),
        ] {
            let policy = authorization("ns", &json!({"action": action, "rules": rules})).unwrap();
            assert_eq!(policy.concerns(hostname), expected, "{action} {rules} {hostname}");
        }
    }
}
