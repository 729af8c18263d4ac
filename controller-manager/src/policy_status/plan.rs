//! The kinds that a policy is checked against, and the warnings about them.

use std::collections::BTreeSet;

use base::order::CollectOrdered;
use cel::admission::{Expression, Expressions, Fault, Validation};
use cel::{Environment, Schema};
use serde_json::{Value, json};

use super::object::Spec;

/// Versions of one resource that are checked, and kinds in all, as upstream.
pub const MAX_KINDS: usize = 10;

/// The versions in which rules name a resource. Wildcards name nothing.
pub fn versions<'a>(spec: &'a Spec, group: &str, plural: &str) -> BTreeSet<&'a str> {
    let lists = |names: &[String], wanted: &str| names.iter().any(|name| name == wanted);
    let rules = spec.match_constraints.resource_rules.iter();
    rules
        .filter(|rule| lists(&rule.api_groups, group) && lists(&rule.resources, plural))
        .flat_map(|rule| rule.api_versions.iter().map(String::as_str))
        .filter(|version| *version != "*")
        .take(MAX_KINDS)
        .collect_set()
}

/// `status.typeChecking` for kinds, each with its name in messages.
pub fn type_checking(spec: &Spec, kinds: &[(String, Schema)], params: &Schema) -> Value {
    let spec = &json!(spec);
    let compile = |object| Expressions::compile_for(spec, Environment::stored(), object, params);
    let compiled: Vec<_> = kinds.iter().map(|(name, object)| (name, compile(object))).collect();
    let warning = |index: usize, field: fn(&Validation) -> Option<&Expression>| {
        let faults = compiled.iter().filter_map(|(kind, all)| {
            let expression = field(&all.validations[index])?;
            let Err(Fault::Compilation(error)) = &expression.program else { return None };
            Some((&expression.path, format!("{kind}: {error}\n")))
        });
        let (paths, texts): (Vec<_>, Vec<_>) = faults.unzip();
        Some(json!({"fieldRef": format!("spec.{}", paths.first()?), "warning": texts.join("\n")}))
    };
    let mut warnings = Vec::new();
    for index in 0..compiled.first().map_or(0, |(_, all)| all.validations.len()) {
        warnings.extend(warning(index, |validation| Some(&validation.expression)));
        warnings.extend(warning(index, |validation| validation.message_expression.as_ref()));
    }
    json!({"expressionWarnings": (!warnings.is_empty()).then_some(warnings)})
}
