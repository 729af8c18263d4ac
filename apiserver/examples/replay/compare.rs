//! Comparison of an answer with the recorded one.
//!
//! Causes and warnings are compared as sets, because some come in the order of a Go map. Messages of
//! errors may say more than the recorded ones.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::Answer;
use crate::texts::{after, says};

/// Fields that are left out of recorded answers.
const UNRECORDED: [&str; 4] = ["uid", "resourceVersion", "creationTimestamp", "managedFields"];

/// Fields that the ServiceAccount plug-in sets, which the recorded server did not run, and what a
/// client certificate adds to the user.
const ONE_SIDED: [&str; 3] = [".serviceAccount", ".serviceAccountName", ".spec.extra"];

/// The differences, one text each.
pub fn answers(recorded: &Value, answer: &Answer) -> Vec<String> {
    let mut differences = Vec::new();
    if recorded["code"] != answer.code {
        differences.push(format!("code: {} became {}", recorded["code"], answer.code));
    }
    let body = &recorded["answer"];
    if answer.body["kind"] != body["kind"] {
        let message = &answer.body["message"];
        differences.push(format!("recorded: {}, answered: {message}", body["message"]));
    } else if body["kind"] == "Status" {
        statuses(body, &answer.body, &mut differences);
    } else {
        values(body, &answer.body, "", &mut differences);
    }
    let warnings: Vec<&str> = texts(&recorded["warnings"]);
    let given: Vec<&str> = answer.warnings.iter().map(String::as_str).collect();
    sets("warning", &warnings, &given, &mut differences);
    differences
}

fn texts(list: &Value) -> Vec<&str> {
    list.as_array().into_iter().flatten().filter_map(Value::as_str).collect()
}

fn statuses(recorded: &Value, status: &Value, differences: &mut Vec<String>) {
    let causes = |status: &Value| -> Vec<String> {
        let causes = status["details"]["causes"].as_array().into_iter().flatten();
        let part = |cause: &Value, name: &str| cause[name].as_str().unwrap_or_default().to_owned();
        causes
            .map(|cause| {
                let [reason, field, message] =
                    ["reason", "field", "message"].map(|name| part(cause, name));
                format!("{reason} {field}: {message}")
            })
            .collect()
    };
    let (old, new) = (causes(recorded), causes(status));
    let strip = |status: &Value| {
        let mut status = status.clone();
        if let Some(details) = status["details"].as_object_mut() {
            details.remove("causes");
        }
        // The rest of the message repeats the causes.
        let message = status["message"].as_str().unwrap_or_default();
        if let (false, Some((before, _))) = (old.is_empty(), message.split_once(" is invalid: ")) {
            status["message"] = before.into();
        }
        status
    };
    let (recorded, status) = (strip(recorded), strip(status));
    values(&recorded, &status, "", differences);
    let (old, new): (Vec<&str>, Vec<&str>) =
        (old.iter().map(String::as_str).collect(), new.iter().map(String::as_str).collect());
    sets("cause", &old, &new, differences);
}

/// Reports texts that only one side has.
fn sets(what: &str, recorded: &[&str], given: &[&str], differences: &mut Vec<String>) {
    let mut left = given.to_vec();
    for old in recorded {
        match left.iter().position(|new| says(old, new)) {
            Some(index) => {
                left.remove(index);
            }
            None => differences.push(format!("missing {what}: {old}")),
        }
    }
    differences.extend(left.into_iter().map(|new| format!("surplus {what}: {new}")));
}

fn is_same_json(old: &str, new: &str) -> bool {
    let parse =
        |text: &str| serde_json::from_str::<Value>(text).ok().filter(|json| !json.is_string());
    parse(old).is_some_and(|old| parse(new) == Some(old))
}

pub fn values(recorded: &Value, answer: &Value, path: &str, differences: &mut Vec<String>) {
    match (recorded, answer) {
        (Value::Object(old), Value::Object(new)) => {
            let keys: BTreeSet<&String> = old.keys().chain(new.keys()).collect();
            for key in keys {
                let at = format!("{path}.{key}");
                let is_one_sided = old.contains_key(key) != new.contains_key(key)
                    && ONE_SIDED.iter().any(|end| at.ends_with(end));
                if !UNRECORDED.contains(&key.as_str()) && !is_one_sided {
                    values(&recorded[key.as_str()], &answer[key.as_str()], &at, differences);
                }
            }
        }
        (Value::Array(old), Value::Array(new)) if old.len() == new.len() => {
            for (index, (old, new)) in old.iter().zip(new).enumerate() {
                values(old, new, &format!("{path}[{index}]"), differences);
            }
        }
        (Value::String(old), Value::String(new)) if path == ".message" && says(old, new) => {}
        (Value::String(old), Value::String(new)) if after(old, new) == Some("") => {}
        // JSON in a text, such as an annotation: Go orders fields as its types do.
        (Value::String(old), Value::String(new)) if is_same_json(old, new) => {}
        // An allocated port.
        (Value::String(old), Value::Number(_)) if old == "<allocated>" => {}
        // Recorded metadata without any recorded field was left out.
        (Value::Null, Value::Object(new)) if new.is_empty() => {}
        (old, new) if old == new => {}
        (old, new) => differences.push(format!("{path}: {old} became {new}")),
    }
}
