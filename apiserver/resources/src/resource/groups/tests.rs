//! Validation across groups, by the rows of `verdicts.txt`.

use serde_json::Value;

use crate::resource::builtin;

/// An object is given in part: only the verdict on the named field counts.
#[test]
fn fields_are_accepted_and_refused() {
    let rows = builtin();
    for line in include_str!("verdicts.txt").lines() {
        let [verdict, kind, field, object] = line.splitn(4, ' ').collect::<Vec<_>>()[..] else {
            panic!("{line}")
        };
        let row = rows.iter().find(|row| row.kind == kind && row.conversion.is_none()).expect(line);
        let errors = row.validate(&object.parse::<Value>().expect(line));
        let is_refused = errors.iter().any(|error| error.field.contains(field));
        assert_eq!(is_refused, verdict == "bad", "{line}: {errors:?}");
    }
}
