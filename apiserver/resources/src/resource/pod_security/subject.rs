//! The pod that is checked: who in it sets which field of a security context.

use std::collections::BTreeSet;

use serde_json::Value;

use super::Violation;
use crate::resource::CONTAINER_LISTS;
use objects::fields::{at, items, text};

pub(super) struct Subject<'a> {
    pub pod: &'a Value,
    pub spec: &'a Value,
    /// All containers, in upstream's order.
    pub containers: Vec<&'a Value>,
}

/// Pod and containers that do what they must not, and the values with which they do it.
pub(super) struct Setters {
    pub names: Vec<String>,
    pub values: BTreeSet<String>,
}

impl<'a> Subject<'a> {
    pub fn new(pod: &'a Value) -> Self {
        let spec = &pod["spec"];
        let containers = CONTAINER_LISTS.into_iter().flat_map(|list| items(spec, list)).collect();
        Self { pod, spec, containers }
    }

    pub fn is_windows(&self) -> bool {
        text(self.spec, "os.name") == "windows"
    }

    /// True if root in the pod is not root of the node.
    pub fn has_own_users(&self) -> bool {
        at(self.spec, "hostUsers") == Some(&Value::Bool(false))
    }

    /// `container "a"` or `containers "a", "b"` for those that `matches`; `None` if there are none.
    pub fn containers_that(&self, matches: impl Fn(&Value) -> bool) -> Option<String> {
        let names: Vec<&str> = self
            .containers
            .iter()
            .filter(|container| matches(container))
            .map(|container| text(container, "name"))
            .collect();
        (!names.is_empty()).then(|| named("container", &names))
    }

    /// The pod and containers with a bad value in `field` of the security context.
    pub fn setters(&self, field: &str, is_bad: impl Fn(&Value) -> bool) -> Option<Setters> {
        let field = format!("securityContext.{field}");
        let bad = |holder: &Value| at(holder, &field).filter(|value| is_bad(value)).cloned();
        let mut names = Vec::new();
        names.extend(bad(self.spec).map(|_| "pod".to_owned()));
        names.extend(self.containers_that(|container| bad(container).is_some()));
        let holders = std::iter::once(self.spec).chain(self.containers.iter().copied());
        let values = holders.filter_map(bad).map(|value| show(&value)).collect();
        (!names.is_empty()).then_some(Setters { names, values })
    }

    /// Containers without `field` where the pod has no good value either.
    pub fn missing(&self, field: &str, is_good: impl Fn(&Value) -> bool) -> Option<String> {
        let field = format!("securityContext.{field}");
        if at(self.spec, &field).is_some_and(is_good) {
            return None;
        }
        self.containers_that(|container| at(container, &field).is_none())
    }
}

impl Setters {
    pub fn who(&self) -> String {
        self.names.join(" and ")
    }

    pub fn quoted(&self) -> String {
        quote(self.values.iter().map(String::as_str))
    }
}

fn show(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

pub(super) fn quote<'a>(texts: impl IntoIterator<Item = &'a str>) -> String {
    let texts: Vec<String> = texts.into_iter().map(|text| format!("\"{text}\"")).collect();
    texts.join(", ")
}

/// The word in singular or plural, with the names.
pub(super) fn named(word: &str, names: &[&str]) -> String {
    format!("{} {}", plural(word, names.len()), quote(names.iter().copied()))
}

pub(super) fn plural(word: &str, count: usize) -> String {
    if count == 1 { word.to_owned() } else { format!("{word}s") }
}

/// The verb for so many: `uses` or `use`.
pub(super) fn uses(count: usize) -> &'static str {
    if count == 1 { "uses" } else { "use" }
}

pub(super) fn violation(reason: &str, detail: String) -> Option<Violation> {
    Some(Violation { reason: reason.to_owned(), detail })
}
