//! Shared devices: counters that partitions draw on, and capacity that several claims divide.

use std::collections::BTreeSet;

use serde_json::Value;

use objects::amounts::quantity;
use objects::fields::{at, flag, has, items, map, text};
use objects::quantity::Quantity;
use objects::validation::{FieldError, names, values};

const MAX_SETS: usize = 8;
const MAX_SETS_OF_DEVICE: usize = 2;
const MAX_COUNTERS: usize = 32;
const MAX_VALID_VALUES: usize = 10;

/// Validates the spec of a ResourceSlice.
pub fn validate(spec: &Value) -> Vec<FieldError> {
    let mut errors = validate_sets(spec, ("sharedCounters", "name"), "spec", MAX_SETS);
    if !items(spec, "sharedCounters").is_empty() && !items(spec, "devices").is_empty() {
        let detail = "only one of `sharedCounters` or `devices` is allowed";
        errors.push(FieldError::invalid("spec", "", detail));
    }
    for (device, path) in values::each(spec, "devices", "spec") {
        errors.extend(validate_sets(
            device,
            ("consumesCounters", "counterSet"),
            &path,
            MAX_SETS_OF_DEVICE,
        ));
        for (name, capacity) in map(device, "capacity").into_iter().flatten() {
            let Some(policy) = at(capacity, "requestPolicy") else { continue };
            let path = format!("{path}.capacity[{name}].requestPolicy");
            if !flag(device, "allowMultipleAllocations") {
                errors.push(FieldError::forbidden(path, "allowMultipleAllocations must be true"));
            } else if let Some(all) = quantity(&capacity["value"]) {
                errors.extend(validate_policy(policy, all, &path));
            }
        }
    }
    errors
}

fn validate_sets(
    holder: &Value,
    (list, key): (&str, &str),
    path: &str,
    limit: usize,
) -> Vec<FieldError> {
    let mut errors = Vec::from_iter(values::at_most(holder, list, path, limit));
    let mut seen = BTreeSet::new();
    for (set, path) in values::each(holder, list, path) {
        errors.extend(values::required_form(set, key, &path, names::dns1123_label));
        errors.extend(values::at_most(set, "counters", &path, MAX_COUNTERS));
        if map(set, "counters").is_none_or(|counters| counters.is_empty()) {
            errors.push(FieldError::required(format!("{path}.counters"), ""));
        }
        for (name, _) in map(set, "counters").into_iter().flatten() {
            errors.extend(values::form(format!("{path}.counters"), name, names::dns1123_label));
        }
        if !seen.insert(text(set, key)) {
            errors.push(FieldError::duplicate(path, set.clone()));
        }
    }
    errors
}

fn validate_policy(policy: &Value, all: Quantity, path: &str) -> Vec<FieldError> {
    const BOTH: &str = "exactly one policy can be specified, cannot specify \"validValues\" and \
                        \"validRange\" at the same time";
    let form = match (items(policy, "validValues"), has(policy, "validRange")) {
        ([], false) => return Vec::new(),
        ([], true) => "validRange",
        (_, false) => "validValues",
        (_, true) => return vec![FieldError::forbidden(path, BOTH)],
    };
    let missing = |field: &str| {
        vec![FieldError::required(
            format!("{path}.{field}"),
            format!("required when {form} is defined"),
        )]
    };
    let Some(default) = quantity(&policy["default"]) else { return missing("default") };
    let faults = match (&policy[form], quantity(&policy[form]["min"])) {
        (Value::Array(options), _) => faults_of_values(options, default, all),
        (range, Some(min)) => faults_of_range(range, min, default, all),
        (_, None) => return missing("validRange.min"),
    };
    let errors = faults.into_iter().map(|(field, value, detail)| {
        FieldError::invalid(format!("{path}.{form}{field}"), value.to_string(), detail)
    });
    errors.chain(values::at_most(policy, "validValues", path, MAX_VALID_VALUES)).collect()
}

/// The end of a path, the value there, and the message.
type Fault = (String, Quantity, String);

fn faults_of_values(options: &[Value], default: Quantity, all: Quantity) -> Vec<Fault> {
    let options: Vec<Quantity> = options.iter().filter_map(quantity).collect();
    let mut faults = Vec::new();
    for (index, &option) in options.iter().enumerate() {
        let mut refuse = |detail| faults.push((format!("[{index}]"), option, detail));
        if index > 0 && options[index - 1] >= option {
            refuse("values must be sorted in ascending order".to_owned());
        }
        if option > all {
            refuse(format!("option is larger than capacity value: {all}"));
        }
    }
    if !options.contains(&default) {
        let detail = "default value is not valid according to the requestPolicy";
        faults.push((String::new(), default, detail.to_owned()));
    }
    faults
}

fn faults_of_range(range: &Value, min: Quantity, default: Quantity, all: Quantity) -> Vec<Fault> {
    let (max, beyond) = (quantity(&range["max"]), format!("is larger than capacity value: {all}"));
    let mut rules = vec![
        (min <= all, "min", min, format!("min {beyond}")),
        (min <= default, "default", default, format!("default is less than min: {min}")),
    ];
    if let Some(max) = max {
        rules.push((min <= max, "max", min, format!("min is larger than max: {max}")));
        rules.push((max <= all, "max", max, format!("max {beyond}")));
        rules.push((
            default <= max,
            "default",
            default,
            format!("default is more than max: {max}"),
        ));
    }
    match quantity(&range["step"]) {
        Some(step) if step.milli_value() > 0 => {
            rules.push((
                min + step <= all,
                "step",
                step,
                format!("one step {} {beyond}", min + step),
            ));
            for value in [default].into_iter().chain(max) {
                let is_reached = (value - min).milli_value() % step.milli_value() == 0;
                let detail =
                    format!("value is not a multiple of a given step ({step}) from ({min})");
                rules.push((is_reached, "step", value, detail));
            }
        }
        Some(step) => rules.push((false, "step", step, "must be greater than zero".to_owned())),
        None => {}
    }
    let broken = rules.into_iter().filter(|(holds, ..)| !holds);
    broken.map(|(_, field, value, detail)| (format!(".{field}"), value, detail)).collect()
}
