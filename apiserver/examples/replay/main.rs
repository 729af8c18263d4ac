//! Replays recorded requests against an apiserver over a store in memory and prints the answers that
//! differ: `cargo run -p apiserver --example replay -- [--only TEXT] FILE…`. With `--only`, all requests
//! are sent, and those whose id has the text are compared: `--only storageclasses/`.
//!
//! A file has one JSON object a line, in the order in which the requests were sent: `id`, `verb`,
//! `path`, `query`, `body`, `type` (the content type, if not JSON), `code`, `answer` and `warnings`. In
//! recorded texts `<now>`, `<uid>` and the like stand for what changes each time, and `<N times x>` for a
//! long text. What two answers may have different is in `compare`. Files of conversations have lines of
//! another form (see `conversation`); of these, `--only` also leaves out the requests.

mod compare;
mod conversation;
mod texts;

use apiserver::admission::Plugins;
use apiserver::{ApiServer, Config};
use axum::Router;
use axum::body::Body;
use conversation::Conversation;
use http::header::{CONTENT_TYPE, HeaderName};
use http::response::Parts;
use http::{Method, Request};
use http_body_util::BodyExt;
use objects::Identity;
use objects::identity::CREDENTIAL_ID;
use serde_json::{Value, json};
use tower::ServiceExt;

type Failure = Box<dyn std::error::Error>;

/// Time for the server to write the status of a new object, which the recorded one had too.
const STATUS_PAUSE: std::time::Duration = std::time::Duration::from_millis(200);

/// The answer to a request.
struct Answer {
    code: u16,
    body: Value,
    warnings: Vec<String>,
}

#[tokio::main]
async fn main() -> Result<(), Failure> {
    let mut arguments = std::env::args().skip(1).peekable();
    let only = match arguments.next_if(|argument| argument == "--only") {
        Some(_) => arguments.next().ok_or("--only needs a text that ids contain")?,
        None => String::new(),
    };
    let store = store::Embedded::open(store::Config::default()).await?;
    let config = Config::new(store, "10.96.0.0/16".parse()?, "192.0.2.1:6443".parse()?);
    // As on the recorded server.
    let plugins = Plugins::choose(&[], &["ServiceAccount".to_owned()])?;
    let server = ApiServer::new(Config { plugins, ..config }).await?;
    let router = server.router();
    let account = json!({"metadata": {"name": "default"}}).to_string();
    let accounts = "/api/v1/namespaces/default/serviceaccounts";
    send(&router, Method::POST, accounts, "application/json", account).await?;

    let (mut same, mut unserved, mut different) = (0, 0, 0);
    let mut conversation = Conversation::default();
    for file in arguments {
        let text = std::fs::read_to_string(&file).map_err(|error| format!("{file}: {error}"))?;
        for (index, line) in text.lines().enumerate() {
            let recorded: Value = serde_json::from_str(line)
                .map_err(|error| format!("{file}:{}: {error}", index + 1))?;
            if let Some(name) = recorded["conversation"].as_str() {
                if !name.contains(&only) {
                    continue;
                }
                let differences = conversation.step(&router, &recorded).await?;
                match differences.is_empty() {
                    true => same += 1,
                    false => different += 1,
                }
                print(&format!("{name} {}", recorded["step"]), &differences);
                continue;
            }
            let answer = replay(&router, &recorded).await?;
            let id = recorded["id"].as_str().unwrap_or_default();
            if !id.contains(&only) {
                continue;
            }
            let differences = compare::answers(&recorded, &answer);
            let message = answer.body["message"].as_str().unwrap_or_default();
            if differences.is_empty() {
                same += 1;
            } else if message == "the server could not find the requested resource" {
                unserved += 1;
            } else {
                different += 1;
                print(id, &differences);
            }
        }
    }
    println!("{same} answers are the same, {different} differ, {unserved} are not served");
    Ok(())
}

fn print(id: &str, differences: &[String]) {
    if differences.is_empty() {
        return;
    }
    println!("{id}");
    for difference in differences {
        println!("    {}", difference.replace('\n', "\\n"));
    }
}

async fn replay(router: &Router, recorded: &Value) -> Result<Answer, Failure> {
    let text = |field: &str| recorded[field].as_str().unwrap_or_default();
    let method = match text("verb") {
        "create" => Method::POST,
        "update" => Method::PUT,
        "patch" => Method::PATCH,
        "delete" => Method::DELETE,
        _ => Method::GET,
    };
    let uri = match text("query") {
        "" => text("path").to_owned(),
        query => format!("{}?{query}", text("path")),
    };
    let body = match &recorded["body"] {
        Value::Null => String::new(),
        Value::String(body) if body == "<the stored object as read>" => {
            send(router, Method::GET, text("path"), "", String::new()).await?.body.to_string()
        }
        Value::String(body) => texts::expand(body),
        body => {
            let mut body = body.clone();
            texts::expand_all(&mut body);
            body.to_string()
        }
    };
    let content_type = match text("type") {
        "" => "application/json",
        content_type => content_type,
    };
    let is_stored = method == Method::POST && !uri.contains("dryRun");
    let answer = send(router, method, &uri, content_type, body).await?;
    if is_stored && answer.code == 201 {
        tokio::time::sleep(STATUS_PAUSE).await;
    }
    Ok(answer)
}

async fn send(
    router: &Router,
    method: Method,
    uri: &str,
    content_type: &str,
    body: String,
) -> Result<Answer, Failure> {
    let headers = [(CONTENT_TYPE, content_type.to_owned())];
    let (parts, body) = send_with(router, method, uri, &headers, body).await?;
    let warnings = parts.headers.get_all("warning").iter();
    let warnings = warnings.filter_map(|value| texts::warning(value.to_str().ok()?)).collect();
    Ok(Answer { code: parts.status.as_u16(), body, warnings })
}

async fn send_with(
    router: &Router,
    method: Method,
    uri: &str,
    headers: &[(HeaderName, String)],
    body: String,
) -> Result<(Parts, Value), Failure> {
    let mut request = Request::builder().method(method).uri(uri);
    for (name, value) in headers {
        request = request.header(name, value);
    }
    let mut request = request.body(Body::from(body))?;
    let groups = ["system:masters", "system:authenticated"];
    let administrator = Identity::new("kubernetes-admin", &groups);
    request.extensions_mut().insert(administrator.with(CREDENTIAL_ID, "X509SHA256=0"));
    let (parts, body) = router.clone().oneshot(request).await?.into_parts();
    let body = body.collect().await?.to_bytes();
    let answer = serde_json::from_slice(&body)
        .unwrap_or_else(|_| Value::from(String::from_utf8_lossy(&body).into_owned()));
    Ok((parts, answer))
}
