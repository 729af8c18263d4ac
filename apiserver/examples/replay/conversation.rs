//! Conversations: recorded steps that build on each other.
//!
//! A line has `conversation`, `step`, `verb` (the HTTP method), `path`, `query`, `headers`, `body`, `code`
//! and `answer`. `$rv1`, `$uid1` and the like stand for values of the run; the first answer that has one
//! sets it. `until` repeats the request until the answer is right, and `part` is the only part of the
//! answer that was recorded.

use std::collections::BTreeMap;
use std::time::Duration;

use axum::Router;
use http::Method;
use http::header::HeaderName;
use serde_json::Value;

use super::compare::values as compare;
use super::{Failure, send_with, texts};

const DEFINITIONS: &str = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";

/// The recorded server's time.
const TIME: &str = "2026-01-01T00:00:00Z";

/// Attempts, and the pause between them, until an answer is as recorded.
const ATTEMPTS: usize = 100;
const PAUSE: Duration = Duration::from_millis(20);
/// Pause after a change of a definition: no status tells when its new schema is in use.
const SCHEMA_PAUSE: Duration = Duration::from_secs(1);

#[derive(Default)]
pub struct Conversation {
    name: String,
    values: BTreeMap<String, String>,
}

impl Conversation {
    /// Sends one step and returns what differs.
    pub async fn step(&mut self, router: &Router, step: &Value) -> Result<Vec<String>, Failure> {
        let name = step["conversation"].as_str().unwrap_or_default();
        if name != self.name {
            *self = Self { name: name.to_owned(), values: BTreeMap::new() };
        }
        let attempts = if step["until"].is_null() { 1 } else { ATTEMPTS };
        let mut differences = Vec::new();
        let known = self.values.clone();
        for attempt in 0..attempts {
            if attempt > 0 {
                tokio::time::sleep(PAUSE).await;
            }
            self.values.clone_from(&known);
            differences = self.send(router, step).await?;
            if differences.is_empty() {
                break;
            }
        }
        let path = step["path"].as_str().unwrap_or_default();
        if path.starts_with(DEFINITIONS)
            && step["verb"] != "GET"
            && step["code"].as_u64() < Some(300)
        {
            self.settle(router, step, path).await?;
            if step["verb"] != "POST" {
                tokio::time::sleep(SCHEMA_PAUSE).await;
            }
        }
        Ok(differences)
    }

    async fn send(&mut self, router: &Router, step: &Value) -> Result<Vec<String>, Failure> {
        let text = |field: &str| self.fill(step[field].as_str().unwrap_or_default());
        let method = Method::from_bytes(text("verb").as_bytes())?;
        let uri = match text("query") {
            query if query.is_empty() => text("path"),
            query => format!("{}?{query}", text("path")),
        };
        let body = match &step["body"] {
            Value::Null => String::new(),
            Value::String(body) => {
                self.fill(&repeated(body).unwrap_or_else(|| texts::expand(body)))
            }
            body => self.fill(&body.to_string()),
        };
        let mut headers = Vec::new();
        for (name, value) in step["headers"].as_object().into_iter().flatten() {
            headers
                .push((name.parse::<HeaderName>()?, value.as_str().unwrap_or_default().to_owned()));
        }
        let (parts, mut answer) = send_with(router, method, &uri, &headers, body).await?;
        let mut differences = Vec::new();
        let code = parts.status.as_u16();
        if step["code"] != code {
            differences.push(format!("code: {} became {code}", step["code"]));
        }
        let warnings = parts.headers.get_all("warning").iter();
        let warnings: Vec<Value> =
            warnings.map(|value| String::from_utf8_lossy(value.as_bytes()).into()).collect();
        let recorded = step["warnings"].as_array().map_or(&[][..], Vec::as_slice);
        if recorded != warnings {
            differences.push(format!("warnings: {} became {warnings:?}", step["warnings"]));
        }
        self.name_uid(&answer);
        if let Some(pointers) = step["part"].as_array() {
            let pointers = pointers.iter().filter_map(Value::as_str);
            answer = pointers.filter_map(|at| Some((at, answer.pointer(at)?.clone()))).collect();
        }
        if let (Some(part), true) = (step["part"].as_str(), code < 300) {
            answer = match part.strip_prefix('/') {
                Some(_) => answer.pointer(part).cloned().unwrap_or_default(),
                None => {
                    let group = step["answer"]["metadata"]["name"].clone();
                    let items = answer["items"].as_array().into_iter().flatten();
                    items.filter(|item| item["metadata"]["name"] == group).cloned().collect()
                }
            };
            if let (Value::Array(found), false) = (&answer, step["answer"].is_array()) {
                answer = found.first().cloned().unwrap_or_default();
            }
        }
        let mut recorded = step["answer"].clone();
        self.align(&mut recorded, &mut answer, "", &mut differences);
        compare(&recorded, &answer, "", &mut differences);
        Ok(differences)
    }

    /// Waits until a changed definition has its status.
    async fn settle(&self, router: &Router, step: &Value, path: &str) -> Result<(), Failure> {
        let name = step["body"]["metadata"]["name"].as_str();
        let path = match name {
            Some(name) if path == DEFINITIONS => format!("{path}/{name}"),
            _ => path.to_owned(),
        };
        let mut last = Value::Null;
        for _ in 0..ATTEMPTS {
            let (_, now) = send_with(router, Method::GET, &path, &[], String::new()).await?;
            let has_status = now.pointer("/status/conditions/0").is_some();
            if now["code"] == 404 || (has_status && now == last) {
                break;
            }
            last = now;
            tokio::time::sleep(PAUSE).await;
        }
        Ok(())
    }

    /// Names a new uid, which recorded answers leave out and later requests use.
    fn name_uid(&mut self, answer: &Value) {
        let Some(uid) = answer["metadata"]["uid"].as_str() else { return };
        if !self.values.values().any(|known| known == uid) {
            let count = self.values.keys().filter(|name| name.starts_with("$uid")).count();
            self.values.insert(format!("$uid{}", count + 1), uid.to_owned());
        }
    }

    /// Puts this run's values for the recorded names.
    fn fill(&self, text: &str) -> String {
        let mut text = text.to_owned();
        // Backwards: `$rv10` before `$rv1`.
        for (name, value) in self.values.iter().rev() {
            text = text.replace(name, value);
        }
        text
    }

    /// Makes values comparable that differ between two runs, and sets `$` names that are new.
    fn align(
        &mut self,
        recorded: &mut Value,
        answer: &mut Value,
        path: &str,
        differences: &mut Vec<String>,
    ) {
        match (recorded, answer) {
            (Value::Object(old), Value::Object(new)) => {
                for (key, old) in old {
                    let Some(new) = new.get_mut(key) else { continue };
                    let path = format!("{path}.{key}");
                    if key == "causes" || key == "managedFields" {
                        sort(old);
                        sort(new);
                    }
                    self.align(old, new, &path, differences);
                    // These are left out of other comparisons.
                    if key == "managedFields" {
                        compare(old, new, &path, differences);
                    } else if ["resourceVersion", "uid"].contains(&key.as_str()) && old != new {
                        differences.push(format!("{path}: {old} became {new}"));
                    }
                }
            }
            (Value::Array(old), Value::Array(new)) => {
                for (index, (old, new)) in old.iter_mut().zip(new).enumerate() {
                    self.align(old, new, &format!("{path}[{index}]"), differences);
                }
            }
            (Value::String(old), Value::String(new)) => {
                if old == TIME && new.len() == TIME.len() && new.ends_with('Z') {
                    old.clone_from(new);
                } else if old.starts_with('$') && !self.values.contains_key(old) {
                    self.values.insert(old.clone(), new.clone());
                }
                *old = self.fill(old);
                // Errors of fields side by side come in any order.
                if let (Some(one), Some(other)) = (listed(old), listed(new))
                    && one == other
                {
                    old.clone_from(new);
                }
            }
            _ => {}
        }
    }
}

/// The list that `3 times {…}` stands for.
fn repeated(body: &str) -> Option<String> {
    let (count, item) = body.split_once(" times ")?;
    Some(format!("[{}]", vec![item; count.parse().ok()?].join(",")))
}

fn sort(value: &mut Value) {
    if let Value::Array(items) = value {
        items.sort_by_cached_key(Value::to_string);
    }
}

/// The sorted parts of `… is invalid: [a, b]`.
fn listed(text: &str) -> Option<Vec<&str>> {
    let (_, list) = text.split_once(" is invalid: [")?;
    let mut parts: Vec<_> = list.strip_suffix(']')?.split(", ").collect();
    parts.sort_unstable();
    Some(parts)
}
