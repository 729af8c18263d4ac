use serde_json::{Value, json};

use super::check::check_schema;
use super::evaluate::Evaluation;
use super::tree::{KEYWORD, Rules};

const ROOT: &str = "";
const N: &str = "/properties/n";
const WORDS: &str = "/properties/words";
const WORD: &str = "/properties/words/items";
const PORT: &str = "/properties/ports/items";

/// A schema with one rule, at a JSON pointer.
fn schema(pointer: &str, rule: &Value) -> Value {
    let (integer, string) = (json!({"type": "integer"}), json!({"type": "string"}));
    let mut schema = json!({"type": "object", "properties": {
        "n": {"type": "integer", "default": 1},
        "words": {"type": "array", "items": string},
        "name": {"type": "string", "maxLength": 253},
        "labels": {"type": "object", "additionalProperties": string},
        "any": {"x-kubernetes-preserve-unknown-fields": true},
        "ports": {"type": "array", "maxItems": 8, "x-kubernetes-list-type": "map",
            "x-kubernetes-list-map-keys": ["id"],
            "items": {"type": "object", "properties": {"id": integer, "to": integer}}},
    }});
    let rule = if rule.is_string() { json!({"rule": rule}) } else { rule.clone() };
    schema.pointer_mut(pointer).unwrap()[KEYWORD] = json!([rule]);
    schema
}

#[track_caller]
fn assert_has(found: &str, wanted: &str) {
    assert!(found.contains(wanted) && found.is_empty() == wanted.is_empty(), "{found} / {wanted}");
}

#[test]
fn definitions_are_checked() {
    for (pointer, rule, wanted) in [
        (ROOT, json!("self.metadata.name != 'a'"), ""),
        (PORT, json!("self == oldSelf"), ""),
        ("/properties/name", json!("self.split('/')[0].matches('a')"), ""),
        ("/properties/name", json!("self.split('/').all(part, part.matches('a'))"), ""),
        (ROOT, json!(" "), "[0].rule: Required value"),
        (ROOT, json!("self.m > 1"), "undefined field 'm'"),
        (N, json!("self"), "must evaluate to a bool"),
        (N, json!("self > 1"), "s.properties[n].default: Invalid value: 1: failed rule"),
        (WORD, json!("self == oldSelf"), "portion of the schema within s.properties[words]"),
        (WORD, json!("self.contains('a')"), "rule cost exceeds budget by factor of more than 100x"),
        ("/properties/any", json!("true"), "whose type is known"),
        (N, json!({"rule": "true", "messageExpression": "1"}), "must evaluate to a string"),
        (N, json!({"rule": "true", "optionalOldSelf": true}), "if oldSelf is not used"),
        (N, json!({"rule": "true", "reason": "Bad"}), "reason: Unsupported value"),
        (ROOT, json!({"rule": "true", "fieldPath": ".labels['a\\'b']"}), ""),
        (ROOT, json!({"rule": "true", "fieldPath": ".words[0]"}), "must be a valid path"),
    ] {
        let errors = check_schema(&schema(pointer, &rule), "s");
        assert_has(&errors.iter().map(ToString::to_string).collect::<String>(), wanted);
    }
}

#[test]
fn objects_are_checked_and_old_faults_only_warn() {
    let n = |n: i32| json!({"n": n});
    let words = |count: usize| json!({"words": vec!["a"; count]});
    let ports = |[a, b]: [i32; 2]| json!({"ports": [{"id": a, "to": a}, {"id": b, "to": b}]});
    let moved = json!({"ports": [{"id": 2, "to": 9}]});
    let message = |text| json!({"rule": "false", "message": "fixed", "messageExpression": text});
    let placed =
        json!({"rule": "false", "fieldPath": ".labels.a", "reason": "FieldValueForbidden"});
    let optional = json!({"rule": "oldSelf.hasValue()", "optionalOldSelf": true});
    for (pointer, rule, old, new, wanted) in [
        (N, json!("self < 2"), None, n(1), ""),
        (N, json!("false"), None, json!({}), ""),
        (
            N,
            json!("self < 2"),
            Some(n(3)),
            n(2),
            "error n: Invalid value: 2: failed rule: self < 2",
        ),
        (N, json!("self < 2"), Some(n(2)), n(2), "warning n:"),
        (N, json!("self > oldSelf"), None, n(2), ""),
        (N, json!("self > oldSelf"), Some(n(2)), n(2), "error n:"),
        (N, optional, None, n(2), "error n:"),
        (N, message("string(self * 2)"), None, n(2), "2: 4"),
        (N, message("string(1 / self)"), None, n(0), "0: fixed"),
        (ROOT, placed, None, n(0), "error labels[a]: Forbidden"),
        (ROOT, json!("self.n > 0"), None, json!({}), "no such key: n evaluating rule"),
        (WORD, json!("self == 'b'"), Some(words(1)), words(1), "warning words[0]"),
        (WORD, json!("self == 'b'"), Some(words(1)), words(2), "error words[0]"),
        (PORT, json!("self == oldSelf"), Some(ports([1, 2])), ports([2, 1]), ""),
        (PORT, json!("self == oldSelf"), Some(ports([1, 2])), moved, "error ports[0]"),
        (WORDS, json!("self.all(a, a in self)"), None, words(2000), "call cost exceeds limit"),
    ] {
        let rules = Rules::compile(&schema(pointer, &rule), &cel::Environment::stored()).unwrap();
        let mut evaluation = Evaluation::new();
        evaluation.object(&rules, &new, old.as_ref());
        let errors = evaluation.errors.iter().map(|error| format!("error {error}"));
        let warnings = evaluation.warnings.iter().map(|text| format!("warning {text}"));
        assert_has(&errors.chain(warnings).collect::<String>(), wanted);
    }
}

#[test]
fn the_rules_of_an_object_share_one_budget() {
    // Each word costs some 810,000.
    let schema = schema(WORD, &json!("self.contains(self)"));
    let rules = Rules::compile(&schema, &cel::Environment::stored()).unwrap();
    for (count, wanted) in [(12, ""), (13, "will be run (the limit is 10000000)")] {
        let object = json!({"words": vec!["a".repeat(9000); count]});
        let mut evaluation = Evaluation::new();
        evaluation.object(&rules, &object, None);
        assert_has(&evaluation.errors.iter().map(ToString::to_string).collect::<String>(), wanted);
    }
}
