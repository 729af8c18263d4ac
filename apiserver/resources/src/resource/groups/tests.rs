//! Validation, warnings and table cells across groups, by the lines of the text files beside this one.

use std::sync::Arc;

use serde_json::{Value, json};

use crate::resource::{Resource, builtin};

/// The words of a line, and the JSON that follows them.
fn parse<const WORDS: usize>(line: &str) -> ([&str; WORDS], Value) {
    let mut parts = line.splitn(WORDS + 1, ' ');
    let words = std::array::from_fn(|_| parts.next().expect(line));
    (words, parts.next().expect(line).parse().expect(line))
}

fn row(kind: &str) -> Arc<Resource> {
    builtin().into_iter().find(|row| row.kind == kind && row.conversion.is_none()).expect(kind)
}

/// An object is given in part: only the verdict on the named field counts.
#[test]
fn fields_are_accepted_and_refused() {
    for line in include_str!("verdicts.txt").lines() {
        let ([verdict, kind, field], object) = parse(line);
        let errors = row(kind).validate(&object);
        let is_refused = errors.iter().any(|error| error.field.contains(field));
        assert_eq!(is_refused, verdict == "bad", "{line}: {errors:?}");
    }
}

/// A line has the stored object and the new one.
#[test]
fn updates_depend_on_the_stored_object() {
    for line in include_str!("updates.txt").lines() {
        let ([verdict, kind, field], pair) = parse(line);
        let errors = if field.starts_with("status") {
            row(kind).strategy.validate_status_update(&pair[1], &pair[0])
        } else {
            row(kind).validate_update(&pair[1], &pair[0])
        };
        let is_refused = errors.iter().any(|error| error.field.starts_with(field));
        assert_eq!(is_refused, verdict == "bad", "{line}: {errors:?}");
    }
}

/// A line says which requests get a warning with its word.
#[test]
fn warnings_are_given_for_the_right_requests() {
    for line in include_str!("warnings.txt").lines() {
        let ([when, kind, word], object) = parse(line);
        let strategy = row(kind).strategy.clone();
        let given = [
            strategy.warnings(&object),
            strategy.update_warnings(&object, &json!({})),
            strategy.update_warnings(&object, &object),
            strategy.status_warnings(&object),
        ];
        let expected = match when {
            "never" => [false; 4],
            "create" => [true, false, false, false],
            "changed" => [true, true, false, false],
            "always" => [true, true, true, false],
            "status" => [false, false, false, true],
            _ => panic!("{line}"),
        };
        assert_eq!(given.map(|warnings| warnings.concat().contains(word)), expected, "{line}");
    }
}

/// A line has the cell and the object.
#[test]
fn cells_show_their_objects() {
    for line in include_str!("cells.txt").lines() {
        let ([kind, name], pair) = parse(line);
        let row = row(kind);
        let column = row.columns.iter().position(|column| column.name == name).expect(line);
        assert_eq!(row.cells(&pair[1], 0)[column], pair[0], "{line}");
    }
}

#[test]
fn a_status_update_keeps_the_claims_of_a_pod_and_drops_the_reports_on_released_devices() {
    let claims = json!({"resourceClaimStatuses": [{"name": "a"}]});
    let devices = json!([{"driver": "a", "pool": "b", "device": "c"}]);
    let allocated = json!({"allocation": {"devices": {"results": devices}}, "devices": devices});
    for (kind, stored, sent, expected) in [
        ("Pod", &claims, &json!({}), &claims),
        ("ResourceClaim", &allocated, &allocated, &allocated),
        ("ResourceClaim", &allocated, &json!({"devices": devices}), &json!({})),
    ] {
        let mut object = json!({"status": sent});
        row(kind).strategy.prepare_for_status_update(&mut object, &json!({"status": stored}));
        assert_eq!(object["status"], *expected, "{kind}");
    }
}
