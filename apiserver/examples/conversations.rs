//! Replays recorded conversations against an apiserver over a store in memory and prints what differs:
//! `cargo run -p apiserver --example conversations -- [--only TEXT] FILE…`. With `--only`, those whose
//! name has the text.
//!
//! A conversation is a series of requests in which later ones depend on earlier answers. A file has one
//! request a line: `conversation`, `step`, `verb` (the method), `path`, `query`, `headers`, `body`,
//! `code`, `answer`, and where there are any: `warnings`, `part` (JSON pointers of the answer that were
//! recorded), `until` (repeated until the answer is like this). `$rv1`, `$uid1`, `$gen1` stand for values
//! of the run: the first answer that has one decides it. A message may go on with a detail, such as the
//! field.

use std::collections::{BTreeSet, HashMap};
use std::time::Duration;

use api::Identity;
use apiserver::admission::Plugins;
use apiserver::{ApiServer, Config};
use axum::Router;
use axum::body::Body;
use http::{Method, Request};
use http_body_util::BodyExt;
use serde_json::{Map, Value, json};
use tower::ServiceExt;

type Failure = Box<dyn std::error::Error>;

/// The time that stands for all others in recorded answers.
const TIME: &str = "2026-01-01T00:00:00Z";

/// Fields that are left out of recorded answers, or that only the ServiceAccount plug-in sets.
const UNRECORDED: [&str; 4] = ["uid", "creationTimestamp", "serviceAccount", "serviceAccountName"];

/// Attempts of a request that is repeated, each after `PAUSE`.
const ATTEMPTS: usize = 100;
const PAUSE: Duration = Duration::from_millis(50);

#[tokio::main]
async fn main() -> Result<(), Failure> {
    let mut arguments = std::env::args().skip(1).peekable();
    let only = match arguments.next_if(|argument| argument == "--only") {
        Some(_) => arguments.next().ok_or("--only needs a text that names contain")?,
        None => String::new(),
    };
    let store = store::Embedded::open(store::Config::default()).await?;
    let config = Config::new(store, "10.96.0.0/16".parse()?, "192.0.2.1:6443".parse()?);
    // As on the recorded server.
    let plugins = Plugins::choose(&[], &["ServiceAccount".to_owned()])?;
    let server = ApiServer::new(Config { plugins, ..config }).await?;
    let router = server.router();
    let account = json!({
        "verb": "POST", "path": "/api/v1/namespaces/default/serviceaccounts",
        "headers": {"Content-Type": "application/json"}, "body": {"metadata": {"name": "default"}},
    });
    send(&router, &account).await?;

    let (mut same, mut different) = (0, 0);
    for file in arguments {
        let text = std::fs::read_to_string(&file).map_err(|error| format!("{file}: {error}"))?;
        let mut name = String::new();
        let mut values = Values::default();
        for (index, line) in text.lines().enumerate() {
            let mut recorded: Value = serde_json::from_str(line)
                .map_err(|error| format!("{file}:{}: {error}", index + 1))?;
            let conversation = recorded["conversation"].as_str().unwrap_or_default();
            if !conversation.contains(&only) {
                continue;
            }
            if name != conversation {
                name = conversation.to_owned();
                values = Values::default();
            }
            for field in ["path", "query", "body"] {
                values.fill(&mut recorded[field]);
            }
            let differences = replay(&router, &recorded, &mut values).await?;
            if differences.is_empty() {
                same += 1;
                continue;
            }
            different += 1;
            println!("{name} {}: {} {}", recorded["step"], recorded["verb"], recorded["path"]);
            differences.iter().for_each(|difference| println!("    {difference}"));
        }
    }
    println!("{same} answers are the same, {different} differ");
    Ok(())
}

async fn replay(
    router: &Router,
    recorded: &Value,
    values: &mut Values,
) -> Result<Vec<String>, Failure> {
    let attempts = if recorded["until"].is_null() { 1 } else { ATTEMPTS };
    let mut differences = Vec::new();
    for attempt in 0..attempts {
        if attempt > 0 {
            tokio::time::sleep(PAUSE).await;
        }
        let (code, mut answer, warnings) = send(router, recorded).await?;
        if let Some(pointers) = recorded["part"].as_array() {
            let part = |pointer: &Value| {
                let pointer = pointer.as_str()?;
                Some((pointer.to_owned(), answer.pointer(pointer)?.clone()))
            };
            answer = pointers.iter().filter_map(part).collect::<Map<_, _>>().into();
        }
        differences.clear();
        values.name_uid(&answer);
        if recorded["code"] != code {
            differences.push(format!("code: {} became {code}", recorded["code"]));
        }
        let old = &recorded["answer"];
        if old["kind"] == answer["kind"] {
            values.compare(old, &answer, "", &mut differences);
        } else {
            let messages = (&old["message"], &answer["message"]);
            differences.push(format!("recorded: {}, answered: {}", messages.0, messages.1));
        }
        let old = recorded["warnings"].as_array().map_or(&[][..], Vec::as_slice);
        if old != warnings {
            differences.push(format!("warnings: {old:?} became {warnings:?}"));
        }
        if differences.is_empty() {
            break;
        }
    }
    Ok(differences)
}

/// Code, body and warnings of the answer.
async fn send(router: &Router, recorded: &Value) -> Result<(u16, Value, Vec<Value>), Failure> {
    let text = |field: &str| recorded[field].as_str().unwrap_or_default();
    let uri = match text("query") {
        "" => text("path").to_owned(),
        query => format!("{}?{query}", text("path")),
    };
    let body = match &recorded["body"] {
        Value::Null => String::new(),
        Value::String(body) => match body.split_once(" times ") {
            Some((count, item)) if count.parse::<usize>().is_ok() => {
                format!("[{}]", vec![item; count.parse()?].join(","))
            }
            _ => body.clone(),
        },
        body => body.to_string(),
    };
    let method: Method = text("verb").parse()?;
    let mut request = Request::builder().method(method).uri(uri);
    for (name, value) in recorded["headers"].as_object().into_iter().flatten() {
        request = request.header(name, value.as_str().unwrap_or_default());
    }
    let mut request = request.body(Body::from(body))?;
    request.extensions_mut().insert(Identity::new("admin", &["system:masters"]));
    let response = router.clone().oneshot(request).await?;
    let code = response.status().as_u16();
    let warnings = response.headers().get_all("warning").iter();
    let warnings = warnings.filter_map(|value| value.to_str().ok().map(Value::from)).collect();
    let body = response.into_body().collect().await?.to_bytes();
    let answer = serde_json::from_slice(&body)
        .unwrap_or_else(|_| Value::from(String::from_utf8_lossy(&body).into_owned()));
    Ok((code, answer, warnings))
}

/// Values of the run by their names in the records.
#[derive(Default)]
struct Values(HashMap<String, String>);

impl Values {
    /// Names the uid of an answer, which no recorded answer shows, if it is a new one.
    fn name_uid(&mut self, answer: &Value) {
        let Some(uid) = answer["metadata"]["uid"].as_str() else { return };
        let uids = self.0.iter().filter(|(name, _)| name.starts_with("$uid"));
        let (count, is_known) = uids.fold((0, false), |(count, is_known), (_, value)| {
            (count + 1, is_known || value == uid)
        });
        if !is_known {
            self.0.insert(format!("$uid{}", count + 1), uid.to_owned());
        }
    }

    /// Puts values in for their names.
    fn fill(&self, value: &mut Value) {
        match value {
            Value::String(text) => {
                for (name, value) in &self.0 {
                    *text = text.replace(name, value);
                }
            }
            Value::Array(items) => items.iter_mut().for_each(|item| self.fill(item)),
            Value::Object(members) => members.values_mut().for_each(|member| self.fill(member)),
            _ => {}
        }
    }

    fn compare(&mut self, old: &Value, new: &Value, path: &str, differences: &mut Vec<String>) {
        match (old, new) {
            (Value::Object(old), Value::Object(new)) => {
                let keys: BTreeSet<&String> = old.keys().chain(new.keys()).collect();
                for key in keys {
                    if old.contains_key(key) || !UNRECORDED.contains(&key.as_str()) {
                        let value = |members: &Map<String, Value>| {
                            let mut value = members.get(key).cloned().unwrap_or_default();
                            sort(key, &mut value);
                            value
                        };
                        let at = format!("{path}.{key}");
                        self.compare(&value(old), &value(new), &at, differences);
                    }
                }
            }
            (Value::Array(old), Value::Array(new)) if old.len() == new.len() => {
                for (index, (old, new)) in old.iter().zip(new).enumerate() {
                    self.compare(old, new, &format!("{path}[{index}]"), differences);
                }
            }
            (Value::String(old), Value::String(new)) if self.matches(old, new) => {}
            (Value::String(old), Value::String(new))
                if path.ends_with("message")
                    && new.strip_prefix(old.as_str()).is_some_and(|detail| {
                        [": ", " ("].iter().any(|start| detail.starts_with(start))
                    }) => {}
            (old, new) if old == new => {}
            (old, new) => differences.push(format!("{path}: {old} became {new}")),
        }
    }

    fn matches(&mut self, old: &str, new: &str) -> bool {
        if old.starts_with('$') {
            return *self.0.entry(old.to_owned()).or_insert_with(|| new.to_owned()) == new;
        }
        old == new || old == TIME && new.len() == TIME.len() && new.ends_with('Z')
    }
}

/// Sorts lists whose order depends on chance, or on the second in which a request was answered.
fn sort(key: &str, value: &mut Value) {
    let Value::Array(items) = value else { return };
    match key {
        "causes" => items.sort_by_key(Value::to_string),
        "managedFields" => items.sort_by_key(|entry| {
            let fields = ["manager", "operation", "subresource", "apiVersion"];
            fields.map(|field| entry[field].to_string())
        }),
        _ => {}
    }
}
