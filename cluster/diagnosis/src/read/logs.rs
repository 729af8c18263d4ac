//! The ends of pods' logs, and the names of the keys that pods use.
//!
//! A log is kept only if every Secret of its pod could be read, so that their values are taken out of it. The values
//! are dropped at once.

use base::order::Order;
use serde_json::Value;

use super::{Error, JSON, Source, json};
use crate::clues::Clues;
use crate::fields::{elements, encode, namespace, text, uid};
use crate::spec::{containers, count, holds, key_source, needs, pairs, statuses};
use crate::{Evidence, Kind, Reference};

const MAX_BYTES: usize = 16 * 1024;
/// Lines of a container that fails: enough for the message above a short stack trace.
const OF_FAILURE: &str = "tailLines=20";
/// A container that is ready counts as complaining only while that is the last thing it has said.
const OF_READY: &str = "tailLines=10&sinceSeconds=20";
/// A shorter value is hidden only where it is a whole word.
const MIN_HIDDEN_PART: usize = 4;
const HIDDEN: &str = "***";

pub(super) fn read(source: &dyn Source, pod: &Value, evidence: &mut Evidence) -> Result<(), Error> {
    let Some(query) = query(pod) else {
        let required = needs(pod, namespace(pod))
            .into_iter()
            .filter(|need| !need.keys.is_empty() && !need.is_optional);
        return keys(source, required.map(|need| need.object).collect(), evidence);
    };
    let path =
        format!("{}/log?{query}&limitBytes={MAX_BYTES}", Reference::to(Kind::Pod, pod).path());
    let mut log = source.fetch(&path, JSON)?;
    if log.len() >= MAX_BYTES {
        // The cut may have gone through a value.
        log.truncate(log.rfind('\n').unwrap_or(0));
    }
    if !log.is_empty() && (!query.contains(OF_READY) || !Clues::from_log(&log).is_empty()) {
        let values = read_secrets(source, pod, evidence)?;
        evidence.logs.insert(uid(pod).to_owned(), without_secrets(log, &values));
    }
    if !holds(pod, "Ready") {
        let mounts = containers(pod).flat_map(|it| elements(&it["volumeMounts"]));
        keys(source, mounts.filter_map(|mount| key_source(pod, mount)).collect(), evidence)?;
    }
    Ok(())
}

/// Chooses the container and the run. `None` if the container that holds up the pod has never run.
fn query(pod: &Value) -> Option<String> {
    let is_done =
        |it: &&Value| it["state"]["terminated"]["exitCode"] == 0 && count(&it["restartCount"]) == 0;
    let unready = statuses(pod)
        .filter(|it| it["ready"] != true && !is_done(it))
        .min_by_key(|it| it["state"]["running"].is_object() && pod["status"]["phase"] != "Pending");
    let status = unready.or(elements(&pod["status"]["containerStatuses"]).first())?;
    let has_crashed = status["lastState"]["terminated"].is_object();
    if status["state"]["waiting"].is_object() && !has_crashed {
        return None;
    }
    let lines = if holds(pod, "Ready") { OF_READY } else { OF_FAILURE };
    Some(format!("container={}&{lines}", encode(text(status, "/name"))))
}

fn keys(
    source: &dyn Source,
    objects: Vec<Reference>,
    evidence: &mut Evidence,
) -> Result<(), Error> {
    for reference in objects {
        if let std::collections::hash_map::Entry::Vacant(entry) = evidence.keys.entry(reference) {
            let object = json(source, &entry.key().path(), JSON)?;
            entry.insert(
                pairs(&object["data"])
                    .chain(pairs(&object["binaryData"]))
                    .map(|(key, _)| key.to_owned())
                    .collect(),
            );
        }
    }
    Ok(())
}

/// The values of a pod's variables whose names suggest a secret.
pub(crate) fn literal_secrets(pod: &Value) -> Vec<String> {
    let variables = containers(pod).flat_map(|it| elements(&it["env"]));
    let plain = variables.filter(|it| {
        ["PASS", "SECRET", "TOKEN", "KEY"]
            .iter()
            .any(|mark| text(it, "/name").to_uppercase().contains(mark))
    });
    plain.map(|it| text(it, "/value").to_owned()).collect()
}

/// The values of the Secrets that a pod uses, and of its variables whose names suggest a secret.
pub fn secret_values(source: &dyn Source, pod: &Value) -> Result<Vec<String>, Error> {
    // The rules leave out ephemeral containers, but their logs can be shown too.
    let spec = serde_json::json!({"containers": pod["spec"]["ephemeralContainers"]});
    let ephemeral = serde_json::json!({"metadata": pod["metadata"], "spec": spec});
    let mut values = read_secrets(source, pod, &mut Evidence::default())?;
    values.extend(read_secrets(source, &ephemeral, &mut Evidence::default())?);
    Ok(values)
}

/// As [`secret_values`], and notes the keys with a trailing newline.
fn read_secrets(
    source: &dyn Source,
    pod: &Value,
    evidence: &mut Evidence,
) -> Result<Vec<String>, Error> {
    let mut values = literal_secrets(pod);
    let mut seen = std::collections::HashSet::new();
    for need in needs(pod, namespace(pod))
        .into_iter()
        .filter(|it| it.object.kind == Kind::Secret && seen.insert(it.object.name.clone()))
    {
        let secret = match json(source, &need.object.path(), JSON) {
            Err(error) if need.is_optional && error.code() == Some(404) => continue,
            secret => secret?,
        };
        for (key, encoded) in pairs(&secret["data"]) {
            let bytes = data_encoding::BASE64
                .decode(encoded.as_bytes())
                .map_err(|error| Error::Failed(error.into()))?;
            if matches!(bytes.as_slice(), [line @ .., b'\n'] if !line.contains(&b'\n')) {
                evidence
                    .trailing_newlines
                    .entry(need.object.clone())
                    .or_default()
                    .insert(key.to_owned());
            }
            values.extend([encoded.to_owned(), String::from_utf8_lossy(&bytes).into_owned()]);
        }
    }
    Ok(values)
}

/// A URL's password may come from a ConfigMap or a vault, or be escaped, so that no known value matches it.
fn without_url_password(word: &str) -> Option<String> {
    let (scheme, rest) = word.split_once("://")?;
    let (login, host) = rest.split_once('@')?;
    let (user, _) = login.split_once(':').filter(|_| !login.contains('/'))?;
    Some(format!("{scheme}://{user}:{HIDDEN}@{host}"))
}

/// Also hides tokens, passwords in URLs, and the parts of values such as URLs and files, which programs print alone.
pub fn without_secrets(mut log: String, values: &[String]) -> String {
    let lines = values.iter().flat_map(|value| value.lines()).map(str::trim);
    let parts =
        lines.clone().flat_map(|line| line.split([' ', ':', '=', '@', '"', '\'', ',', ';', '&']));
    let mut long: Vec<&str> =
        lines.clone().chain(parts).filter(|it| it.len() >= MIN_HIDDEN_PART).collect();
    long.order_by_key(|it| std::cmp::Reverse(it.len()));
    for value in long {
        log = log.replace(value, HIDDEN);
    }
    let log: String = log
        .split_inclusive([' ', '\n', '"'])
        .map(|word| without_url_password(word).unwrap_or_else(|| word.to_owned()))
        .collect();
    let short: std::collections::HashSet<&str> =
        lines.filter(|it| (1..MIN_HIDDEN_PART).contains(&it.len())).collect();
    let is_gap = |it: char| it.is_whitespace() || "\"'=:,@".contains(it);
    let words = log.split_inclusive(is_gap).flat_map(|piece| {
        let word = piece.trim_end_matches(is_gap);
        [
            if short.contains(word) || word.starts_with("eyJ") { HIDDEN } else { word },
            &piece[word.len()..],
        ]
    });
    words.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    struct OneSecret;

    impl Source for OneSecret {
        fn fetch(&self, _: &str, _: &str) -> Result<String, Error> {
            Ok(r#"{"data": {"word": "aHVudGVyMg=="}}"#.to_owned())
        }
    }

    #[test]
    fn the_secrets_of_all_kinds_of_containers_count() {
        for list in ["containers", "initContainers", "ephemeralContainers"] {
            let pod =
                serde_json::json!({"spec": {list: [{"envFrom": [{"secretRef": {"name": "s"}}]}]}});
            assert!(
                secret_values(&OneSecret, &pod).unwrap().contains(&"hunter2".to_owned()),
                "{list}"
            );
        }
    }

    #[test]
    fn no_value_stays_in_a_log() {
        for (value, log, expected) in [
            ("hunter2\n", "bad password xhunter2!", "bad password x***!"),
            ("pg://app:hunter2@db", "login with hunter2 failed", "login with *** failed"),
            ("first\nsecond", "line second", "line ***"),
            ("", "no pg://app:a%21b@db:5432/x here", "no pg://app:***@db:5432/x here"),
            ("", "GET http://web:80/@me", "GET http://web:80/@me"),
            ("ab", "cab pin=ab", "cab pin=***"),
            ("", "Bearer eyJa.b.c sent", "Bearer *** sent"),
        ] {
            assert_eq!(without_secrets(log.to_owned(), &[value.to_owned()]), expected);
        }
    }
}
