//! Rules of the level `baseline` about profiles of AppArmor and seccomp, in fields and in the older
//! annotations.

use std::collections::BTreeSet;

use base::order::CollectOrdered;
use serde_json::Value;

use super::Violation;
use super::subject::{Subject, plural, quote, violation};
use crate::resource::pod_spec::{APP_ARMOR, SECCOMP, SECCOMP_POD};
use objects::fields::{map, text};

/// True for the types of profiles that confine, of AppArmor and of seccomp.
pub(super) fn confines(kind: &Value) -> bool {
    *kind == "RuntimeDefault" || *kind == "Localhost"
}

pub(super) fn app_armor(subject: &Subject<'_>, _: u32) -> Option<Violation> {
    let setters = subject.setters("appArmorProfile.type", |kind| !confines(kind));
    let (mut names, values) =
        setters.map(|setters| (setters.names, setters.values)).unwrap_or_default();
    let mut values: Vec<String> = values.into_iter().collect();
    let is_bad = |profile: &str| {
        !matches!(profile, "" | "runtime/default") && !profile.starts_with("localhost/")
    };
    let annotations: Vec<String> = map(subject.pod, "metadata.annotations")
        .into_iter()
        .flatten()
        .filter(|(key, _)| key.starts_with(APP_ARMOR))
        .filter_map(|(key, value)| Some((key, value.as_str().filter(|value| is_bad(value))?)))
        .map(|(key, value)| format!("{key}={value:?}"))
        .collect();
    if !annotations.is_empty() {
        names.push(plural("annotation", annotations.len()));
        values.extend(annotations);
    }
    if names.is_empty() {
        return None;
    }
    violation(
        &plural("forbidden AppArmor profile", values.len()),
        format!(
            "{} must not set AppArmor profile type to {}",
            names.join(" and "),
            quote(values.iter().map(String::as_str))
        ),
    )
}

pub(super) fn seccomp(subject: &Subject<'_>, version: u32) -> Option<Violation> {
    if version < 19 {
        return seccomp_annotations(subject);
    }
    loose_seccomp(subject)
}

/// Profiles that do not confine.
pub(super) fn loose_seccomp(subject: &Subject<'_>) -> Option<Violation> {
    let setters = subject.setters("seccompProfile.type", |kind| !confines(kind))?;
    let detail = format!(
        "{} must not set securityContext.seccompProfile.type to {}",
        setters.who(),
        setters.quoted()
    );
    violation("seccompProfile", detail)
}

/// Before there was a field, annotations had the profile.
fn seccomp_annotations(subject: &Subject<'_>) -> Option<Violation> {
    let of_containers =
        subject.containers.iter().map(|container| format!("{SECCOMP}{}", text(container, "name")));
    let keys: BTreeSet<String> = of_containers.chain([SECCOMP_POD.to_owned()]).collect_set();
    let annotations = map(subject.pod, "metadata.annotations")?;
    let is_bad = |value: &str| {
        !matches!(value, "runtime/default" | "docker/default") && !value.starts_with("localhost/")
    };
    let bad: Vec<String> = keys
        .iter()
        .filter_map(|key| Some((key, annotations.get(key)?.as_str().filter(|v| is_bad(v))?)))
        .map(|(key, value)| format!("{key}={value:?}"))
        .collect();
    if bad.is_empty() {
        return None;
    }
    let word = plural("annotation", bad.len());
    violation("seccompProfile", format!("forbidden {word} {}", bad.join(", ")))
}
