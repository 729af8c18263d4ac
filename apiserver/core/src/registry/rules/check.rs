//! Check of the rules in a definition that is being written.

use cel::Environment;
use objects::fields::at;
use objects::validation::FieldError;
use serde_json::Value;

use super::cost::Costs;
use super::evaluate::Evaluation;
use super::rule::Rule;
use super::tree::{KEYWORD, Rules};

/// Size of the largest request, which bounds the lists and maps that have no limit.
const MAX_REQUEST_BYTES: u64 = 3 << 20;

/// Errors of the rules in a structural schema at `path`.
pub fn check_schema(schema: &Value, path: &str) -> Vec<FieldError> {
    let Some(rules) = Rules::compile(schema, &Environment::new()) else { return Vec::new() };
    let mut check =
        Check { errors: Vec::new(), costs: Costs::default(), defaults: Evaluation::new() };
    check.position(&rules, schema, Place { path, count: Some(1), unkeyed_list: None });
    check.errors.extend(check.costs.check_total(path));
    if check.errors.is_empty() { check.defaults.errors } else { check.errors }
}

struct Check {
    errors: Vec<FieldError>,
    costs: Costs,
    defaults: Evaluation,
}

#[derive(Clone, Copy)]
struct Place<'a> {
    path: &'a str,
    /// Most values that one object can have here; `None` within a list or map without a limit.
    count: Option<u64>,
    /// Path of the outermost list whose items cannot be matched with old ones.
    unkeyed_list: Option<&'a str>,
}

impl Check {
    fn position(&mut self, rules: &Rules, schema: &Value, place: Place<'_>) {
        let path = place.path;
        let times = |limit: &str| Some(place.count?.saturating_mul(schema[limit].as_u64()?));
        if let Some(values) = &rules.values {
            let path = &format!("{path}.additionalProperties");
            let place = Place { path, count: times("maxProperties"), ..place };
            self.position(values, &schema["additionalProperties"], place);
        }
        for (name, property) in &rules.properties {
            let path = &format!("{path}.properties[{name}]");
            self.position(property, &schema["properties"][name], Place { path, ..place });
        }
        if let Some(items) = &rules.items {
            let unkeyed_list = place.unkeyed_list.or(rules.keys.is_empty().then_some(path));
            let path = &format!("{path}.items");
            let place = Place { path, count: times("maxItems"), unkeyed_list };
            self.position(items, &schema["items"], place);
        }
        self.own(rules, place);
        if let Some(default) = at(schema, "default").filter(|_| self.errors.is_empty()) {
            self.defaults.default_value(rules, default, format!("{path}.default"));
        }
    }

    fn own(&mut self, rules: &Rules, place: Place<'_>) {
        let list = format!("{}.{KEYWORD}", place.path);
        let paths = (0..).map(|index| format!("{list}[{index}]"));
        let own = rules.own.iter().zip(paths);
        let faults: Vec<_> =
            own.clone().flat_map(|(rule, path)| rule.check_fields(&path)).collect();
        if !faults.is_empty() || rules.own.is_empty() {
            return self.errors.extend(faults);
        }
        let Some(least_size) = rules.least_size else {
            let detail = "rules need a value whose type is known: set type, also in items and \
                          additionalProperties";
            return self.errors.push(FieldError::forbidden(list.as_str(), detail));
        };
        let count = place.count.unwrap_or(MAX_REQUEST_BYTES / (least_size + 1));
        for (rule, path) in own {
            self.expressions(rule, &path, count);
            self.errors.extend(check_old_self(rule, &path, place));
        }
    }

    fn expressions(&mut self, rule: &Rule, path: &str, count: u64) {
        let message = rule.message.iter().map(|message| ("messageExpression", message, 1));
        for (field, program, count) in [("rule", &rule.program, count)].into_iter().chain(message) {
            self.errors.extend(match program {
                Ok(program) => {
                    self.costs.add(path, field, program.estimate_cost().max.saturating_mul(count))
                }
                Err(fault) => {
                    let detail = format!("{}: {fault}", rule.source.shown());
                    Some(FieldError::invalid_whole(format!("{path}.{field}"), detail))
                }
            });
        }
    }
}

fn check_old_self(rule: &Rule, path: &str, place: Place<'_>) -> Option<FieldError> {
    if rule.uses_old {
        let list = place.unkeyed_list?;
        let detail = format!(
            "oldSelf cannot be used on the uncorrelatable portion of the schema within {list}"
        );
        return Some(FieldError::invalid(
            format!("{path}.rule"),
            rule.source.rule.as_str(),
            detail,
        ));
    }
    let optional = rule.source.optional_old_self?;
    let detail = "may not be set if oldSelf is not used in rule";
    Some(FieldError::invalid(format!("{path}.optionalOldSelf"), optional, detail))
}
