//! Admission policies and their bindings, mutating or validating.

use apiserver_core::registry::Kind;
use cel::Environment;
use cel::admission::Expressions;
use objects::fields::{at, items, text};
use serde_json::Value;

use super::Attempt;
use super::configuration::Compile;
use super::matching::Matcher;

pub struct Policy {
    pub name: String,
    matcher: Matcher,
    pub param_kind: Option<Value>,
    pub expressions: Expressions,
    pub fails_open: bool,
    pub is_reinvoked: bool,
}

impl Compile for Policy {
    fn compile(policy: &Value) -> Self {
        let spec = &policy["spec"];
        Self {
            name: text(policy, "metadata.name").to_owned(),
            matcher: Matcher::of_policy(&spec["matchConstraints"]),
            param_kind: at(spec, "paramKind").cloned(),
            expressions: Expressions::compile(spec, Environment::stored()),
            fails_open: text(spec, "failurePolicy") == "Ignore",
            is_reinvoked: text(spec, "reinvocationPolicy") == "IfNeeded",
        }
    }
}

pub struct Binding {
    pub name: String,
    pub policy: String,
    matcher: Matcher,
    pub param_ref: Option<Value>,
    pub actions: Vec<Value>,
}

impl Compile for Binding {
    fn compile(binding: &Value) -> Self {
        let spec = &binding["spec"];
        Self {
            name: text(binding, "metadata.name").to_owned(),
            policy: text(spec, "policyName").to_owned(),
            matcher: Matcher::of_policy(&spec["matchResources"]),
            param_ref: at(spec, "paramRef").cloned(),
            actions: items(spec, "validationActions").to_vec(),
        }
    }
}

impl Binding {
    /// Policy and binding, as messages name them.
    pub fn title(&self) -> String {
        format!("'{}' with binding '{}'", self.policy, self.name)
    }

    pub fn denial(&self, cause: &str) -> String {
        format!("{} denied request: {cause}", self.title())
    }
}

impl<'a> Attempt<'a> {
    /// The version in which the policy wants this write, if both it and the binding match.
    pub(super) fn matched_by(&self, policy: &Policy, binding: &Binding) -> Option<&'a Kind> {
        self.matched(&policy.matcher).filter(|_| self.matched(&binding.matcher).is_some())
    }
}
