//! Limits on the estimated cost of a schema's expressions, as upstream.

use std::cmp::Reverse;

use base::order::Order;
use objects::validation::FieldError;

const EXPRESSION_LIMIT: u64 = 10_000_000;
const SCHEMA_LIMIT: u64 = 100_000_000;
/// Number of expressions that are named when a schema costs too much.
const MAX_NAMED: usize = 4;

/// The estimates so far, with the paths of their expressions.
#[derive(Default)]
pub struct Costs(Vec<(u64, String)>);

impl Costs {
    /// Counts the expression in `field` of the rule at `path`; an error if it alone costs too much.
    pub fn add(&mut self, path: &str, field: &str, cost: u64) -> Option<FieldError> {
        let path = format!("{path}.{field}");
        let error = excess(&path, &format!("estimated {field} cost"), cost, EXPRESSION_LIMIT);
        self.0.push((cost, path));
        error
    }

    /// Errors if all of the schema at `path` cost too much together.
    pub fn check_total(mut self, path: &str) -> Vec<FieldError> {
        let total = self.0.iter().fold(0, |total, (cost, _)| cost.saturating_add(total));
        let name = "x-kubernetes-validations estimated rule cost total for entire OpenAPIv3 schema";
        let Some(error) = excess(path, name, total, SCHEMA_LIMIT) else { return Vec::new() };
        self.0.retain(|(cost, _)| *cost >= SCHEMA_LIMIT / 100);
        self.0.order_by_key(|(cost, _)| Reverse(*cost));
        let detail = "contributed to estimated rule cost total exceeding cost limit for entire \
                      OpenAPIv3 schema";
        let named = self.0.into_iter().take(MAX_NAMED);
        named.map(|(_, path)| FieldError::forbidden(path, detail)).chain([error]).collect()
    }
}

fn excess(path: &str, name: &str, cost: u64, limit: u64) -> Option<FieldError> {
    let factor = match cost as f64 / limit as f64 {
        _ if cost <= limit => return None,
        factor if factor > 100.0 => "more than 100".to_owned(),
        factor if factor < 1.5 => format!("{factor:.6}"),
        factor => format!("{factor:.1}"),
    };
    let detail = format!(
        "{name} exceeds budget by factor of {factor}x (try simplifying the rule, or adding maxItems, \
         maxProperties, and maxLength where arrays, maps, and strings are declared) \
         (the limit is {limit})"
    );
    Some(FieldError::forbidden(path, detail))
}
