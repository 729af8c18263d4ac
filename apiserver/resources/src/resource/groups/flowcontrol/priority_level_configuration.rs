//! PriorityLevelConfiguration.

use serde_json::{Value, json};

use super::{GROUP, condition, mandatory};
use crate::resource::{Column, Resource, Strategy, checks};
use objects::fields::{at, has, number, same, text};
use objects::validation::FieldError;

const MAX_QUEUES: i64 = 10_000_000;
/// Bits of the hash that deals requests to queues.
const HASH_BITS: i64 = 60;

pub fn row() -> Resource {
    let column = |name, description| Column::new(name, "string", description);
    Resource::row("PriorityLevelConfiguration", mandatory::LEVELS, LevelStrategy)
        .in_group(GROUP)
        .cluster_scoped()
        .with_generation()
        .status()
        .status_keeps_metadata()
        .columns(vec![
            Column::object_name(),
            Column::new("Type", "string", "Whether requests are limited.").at("spec.type"),
            column("NominalConcurrencyShares", "Share of the server's concurrent requests.")
                .by(|level, _| limit_cell(level, "nominalConcurrencyShares")),
            column("Queues", "Number of queues.")
                .by(|level, _| limit_cell(level, "limitResponse.queuing.queues")),
            column("HandSize", "Number of queues that a flow may use.")
                .by(|level, _| limit_cell(level, "limitResponse.queuing.handSize")),
            column("QueueLengthLimit", "Maximum number of requests in a queue.")
                .by(|level, _| limit_cell(level, "limitResponse.queuing.queueLengthLimit")),
            Column::age(),
        ])
}

fn limit_cell(level: &Value, path: &str) -> Value {
    at(&level["spec"]["limited"], path).cloned().unwrap_or_else(|| "<none>".into())
}

struct LevelStrategy;

impl Strategy for LevelStrategy {
    fn prepare_for_create(&self, level: &mut Value) {
        level["status"] = json!({});
    }

    fn validate(&self, level: &Value) -> Vec<FieldError> {
        let mut errors = validate_spec(level);
        errors.extend(condition::validate_status(level));
        errors
    }

    fn validate_status_update(&self, level: &Value, _old: &Value) -> Vec<FieldError> {
        condition::validate_status(level)
    }
}

fn validate_spec(level: &Value) -> Vec<FieldError> {
    const TYPE: &str = "spec.type";
    let kind = text(level, TYPE);
    let is_exempt = text(level, "metadata.name") == "exempt";
    let mut errors = Vec::new();
    if is_exempt != (kind == "Exempt") {
        let detail = "must be 'Exempt' if and only if `name` is 'exempt'";
        errors.push(FieldError::invalid(TYPE, kind, detail));
    }
    let fixed = match text(level, "metadata.name") {
        "exempt" if kind != "Exempt" || has(level, "spec.limited") => {
            Some("spec of 'exempt' except the 'spec.exempt' field must equal the fixed value")
        }
        "catch-all" => mandatory::fixed_spec(mandatory::LEVELS, "catch-all")
            .filter(|fixed| !same(fixed, &level["spec"]))
            .map(|_| "spec of 'catch-all' must equal the fixed value"),
        _ => None,
    };
    errors.extend(fixed.map(|detail| {
        let spec = at(level, "spec").cloned().unwrap_or_default();
        FieldError::invalid("spec", spec, detail)
    }));
    if !matches!(kind, "" | "Exempt" | "Limited") {
        errors.push(FieldError::not_supported(TYPE, kind, &["Exempt", "Limited"]));
    }
    if has(level, "spec.exempt") {
        match kind {
            "Exempt" => errors.extend(validate_shares(level, "spec.exempt")),
            _ => errors.push(FieldError::forbidden("spec.exempt", "")),
        }
    }
    match (kind, has(level, "spec.limited")) {
        ("Limited", true) => errors.extend(validate_limited(level)),
        ("Limited", false) => errors.push(FieldError::required("spec.limited", "")),
        (_, true) => errors.push(FieldError::forbidden("spec.limited", "")),
        (_, false) => {}
    }
    if kind.is_empty() {
        errors.push(FieldError::required(TYPE, ""));
    }
    errors
}

/// Validates what limited and exempt levels share.
fn validate_shares(level: &Value, path: &str) -> Vec<FieldError> {
    let spec = at(level, path).unwrap_or(&Value::Null);
    let detail = "must be a non-negative integer";
    let shares = checks::within(spec, "nominalConcurrencyShares", path, 0.., detail);
    let detail = "must be between 0 and 100, inclusive";
    let lendable = checks::within(spec, "lendablePercent", path, 0..=100, detail);
    shares.into_iter().chain(lendable).collect()
}

fn validate_limited(level: &Value) -> Vec<FieldError> {
    const RESPONSE: &str = "spec.limited.limitResponse.type";
    const QUEUING: &str = "spec.limited.limitResponse.queuing";
    const BORROWING: &str = "spec.limited.borrowingLimitPercent";
    let mut errors = validate_shares(level, "spec.limited");
    let detail = "if specified, must be a non-negative integer";
    errors.extend(checks::within(level, BORROWING, "", 0.., detail));
    let response = text(level, RESPONSE);
    let known = ["Queue", "Reject"];
    if !response.is_empty() && !known.contains(&response) {
        errors.push(FieldError::not_supported(RESPONSE, response, &known));
    }
    match (response, at(level, QUEUING)) {
        ("Queue", Some(queuing)) => errors.extend(validate_queuing(queuing, QUEUING)),
        ("Queue", None) => errors.push(FieldError::required(QUEUING, "")),
        (_, Some(_)) => errors.push(FieldError::forbidden(QUEUING, "")),
        (_, None) => {}
    }
    if response.is_empty() {
        errors.push(FieldError::required(RESPONSE, ""));
    }
    errors
}

fn validate_queuing(queuing: &Value, path: &str) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let mut refuse = |field: &str, detail: String| {
        errors.push(FieldError::invalid(format!("{path}.{field}"), number(queuing, field), detail));
    };
    let positive = || "must be positive".to_owned();
    let (queues, hand) = (number(queuing, "queues"), number(queuing, "handSize"));
    if number(queuing, "queueLengthLimit") <= 0 {
        refuse("queueLengthLimit", positive());
    }
    if queues <= 0 {
        refuse("queues", positive());
    } else if queues > MAX_QUEUES {
        refuse("queues", format!("must not be greater than {MAX_QUEUES}"));
    }
    if hand <= 0 {
        refuse("handSize", positive());
    } else if hand > queues {
        refuse("handSize", format!("should not be greater than queues ({queues})"));
    } else if required_bits(queues, hand) > HASH_BITS {
        refuse(
            "handSize",
            format!(
                "required entropy bits of deckSize {queues} and handSize {hand} should not be \
                 greater than {HASH_BITS}"
            ),
        );
    }
    errors
}

/// Bits of a hash that choose `hand` of `queues`.
fn required_bits(queues: i64, hand: i64) -> i64 {
    ((queues as f64).log2() * hand as f64).ceil() as i64
}

#[cfg(test)]
mod tests {
    use super::*;
    use objects::validation::aggregate;

    fn check(name: &str, spec: Value) -> String {
        aggregate(&LevelStrategy.validate(&json!({"metadata": {"name": name}, "spec": spec})))
    }

    #[test]
    fn mandatory_levels_are_valid() {
        for (plural, level) in mandatory::mandatory() {
            if plural == mandatory::LEVELS {
                assert_eq!(LevelStrategy.validate(&level), []);
            }
        }
        assert!(
            check("catch-all", json!({"type": "Limited"})).contains("must equal the fixed value")
        );
        assert!(
            check("exempt", json!({"type": "Limited"})).contains("except the 'spec.exempt' field")
        );
    }

    #[test]
    fn types_have_their_own_fields() {
        let limited = json!({"limitResponse": {"type": "Reject"}});
        for (spec, wanted) in [
            (json!({"type": "Limited", "limited": limited}), "[]"),
            (json!({"type": "Limited"}), "spec.limited: Required value"),
            (json!({"limited": limited}), "[spec.limited: Forbidden, spec.type: Required value]"),
            (
                json!({"type": "x", "limited": limited}),
                "[spec.type: Unsupported value: \"x\": supported values: \"Exempt\", \"Limited\", \
                 spec.limited: Forbidden]",
            ),
            (
                json!({"type": "Exempt"}),
                "spec.type: Invalid value: \"Exempt\": must be 'Exempt' if and only if `name` is \
                 'exempt'",
            ),
        ] {
            assert_eq!(check("shop", spec), wanted);
        }
    }

    #[test]
    fn queues() {
        let check = |queues: i64, hand: i64| {
            let queuing = json!({"queues": queues, "handSize": hand, "queueLengthLimit": 50});
            aggregate(&validate_queuing(&queuing, "q"))
        };
        assert_eq!(check(64, 8), "[]");
        assert_eq!(
            check(16, 17),
            "q.handSize: Invalid value: 17: should not be greater than queues (16)"
        );
        assert!(check(1_000_000, 9).contains("required entropy bits of deckSize 1000000"));
    }
}
