//! The events of one request. The last is emitted when its record is dropped, so a request whose client
//! goes away has one too.

use std::net::IpAddr;
use std::sync::Arc;

use axum::body::Body;
use http::header::{CONTENT_TYPE, USER_AGENT};
use http::{HeaderMap, Response};
use http_body_util::BodyExt;
use objects::Identity;
use objects::decode::{Format, decode};
use objects::fields::{at, items_mut};
use serde_json::{Value, json};

use super::Audit;
use super::policy::{Extent, Level, Stage};
use crate::authn::user_info;
use crate::clock::SharedSources;
use crate::permission::Decision;
use crate::request::{ClientAddress, Head, Path, ResourcePath};

/// Larger responses are left out.
const MAX_RESPONSE_BYTES: usize = 3 << 20;
/// Characters of a User-Agent, as upstream.
const MAX_AGENT: usize = 1024;

pub struct Record {
    audit: Arc<Audit>,
    sources: SharedSources,
    extent: Extent,
    is_long_running: bool,
    event: Value,
    /// The body as far as it is sent, if it is needed.
    response: Option<(Format, Vec<u8>)>,
}

impl Record {
    /// `None` if the policy does not ask for the request. `user` is `None` if authentication failed.
    pub fn begin(
        audit: &Arc<Audit>,
        sources: &SharedSources,
        id: &str,
        head: &Head<'_>,
        user: Option<&Identity>,
    ) -> Option<Box<Self>> {
        let extent = audit.policy.extent(&head.by(user.unwrap_or(&Identity::default())))?;
        let agent =
            head.headers.get(USER_AGENT).map(|agent| String::from_utf8_lossy(agent.as_bytes()));
        let mut event = json!({
            "kind": "Event", "apiVersion": "audit.k8s.io/v1", "auditID": id, "verb": head.verb,
            "level": format!("{:?}", extent.level),
            "requestURI": head.uri.path_and_query().map_or("", |uri| uri.as_str()),
            "user": user.map_or_else(|| json!({}), user_info),
            "sourceIPs": source_addresses(head),
            "userAgent": agent.unwrap_or_default().chars().take(MAX_AGENT).collect::<String>(),
            "requestReceivedTimestamp": format!("{:.6}", sources.now()),
        });
        if let Path::Resource(path) = head.path {
            event["objectRef"] = reference(path);
        }
        let (audit, sources, is_long_running) =
            (audit.clone(), sources.clone(), head.is_long_running);
        let mut record =
            Box::new(Self { audit, sources, extent, is_long_running, event, response: None });
        record.emit(Stage::RequestReceived);
        record.event["responseStatus"] = json!({"metadata": {}, "code": 504, "status": "Failure",
            "reason": "Timeout", "message": "the client went away before the response"});
        Some(record)
    }

    /// Keeps the bodies out of the events, as those of Secrets.
    pub fn omit_bodies(&mut self) {
        (self.extent.level, self.extent.is_secret) = (Level::Metadata, true);
    }

    pub fn impersonates(&mut self, user: &Identity) {
        self.event["impersonatedUser"] = user_info(user);
    }

    pub fn decided(&mut self, decision: &Decision) {
        self.annotate(
            "authorization.k8s.io/decision",
            if decision.is_allowed() { "allow" } else { "forbid" },
        );
        self.annotate("authorization.k8s.io/reason", decision.reason());
    }

    pub fn annotate(&mut self, key: &str, value: &str) {
        self.event["annotations"][key] = value.into();
    }

    pub fn received(&mut self, headers: &HeaderMap, body: &[u8]) {
        let Some(reference) = self.event.get("objectRef") else { return };
        let lacks_name = self.event["verb"] == "create" && reference.get("name").is_none();
        if body.is_empty() || self.extent.level < Level::Request && !lacks_name {
            return;
        }
        let Some(object) = self.read(format_of(headers), body) else { return };
        if let Some(name) =
            at(&object, "metadata.name").filter(|name| lacks_name && name.is_string())
        {
            self.event["objectRef"]["name"] = name.clone();
        }
        if self.extent.level >= Level::Request {
            self.event["requestObject"] = object;
        }
    }

    pub fn responds(mut self: Box<Self>, response: Response<Body>) -> Response<Body> {
        let code = response.status().as_u16();
        self.event["responseStatus"] = json!({"metadata": {}, "code": code});
        // Other errors can quote the request's body.
        let has_status = code >= 400 && (!self.extent.is_secret || matches!(code, 401 | 403 | 404));
        if self.is_long_running && code < 400 {
            self.emit(Stage::ResponseStarted);
        } else if has_status || self.wants_response() {
            self.response = Some((format_of(response.headers()), Vec::new()));
        } else {
            return response;
        }
        response.map(|body| {
            Body::new(body.map_frame(move |frame| {
                self.sent(frame.data_ref().map_or(&[], |data| data));
                frame
            }))
        })
    }

    fn wants_response(&self) -> bool {
        self.extent.level == Level::RequestResponse && self.event.get("objectRef").is_some()
    }

    fn sent(&mut self, data: &[u8]) {
        let Some((_, body)) = &mut self.response else { return };
        if body.len() + data.len() <= MAX_RESPONSE_BYTES {
            return body.extend_from_slice(data);
        }
        self.response = None;
        self.annotate("audit.k8s.io/truncated", "true");
    }

    fn read(&self, format: Format, body: &[u8]) -> Option<Value> {
        let mut object = decode(format, body).ok()?.object;
        if self.extent.omits_managed_fields {
            drop_managed_fields(&mut object);
            items_mut(&mut object, "items").iter_mut().for_each(drop_managed_fields);
        }
        Some(object)
    }

    fn emit(&mut self, stage: Stage) {
        if !self.extent.omitted_stages.contains(&stage) {
            self.event["stage"] = format!("{stage:?}").into();
            self.event["stageTimestamp"] = format!("{:.6}", self.sources.now()).into();
            self.audit.emit(format!("{}\n", self.event));
        }
    }
}

impl Drop for Record {
    fn drop(&mut self) {
        if let Some(object) =
            self.response.take().and_then(|(format, body)| self.read(format, &body))
        {
            for field in ["status", "message", "reason", "details"] {
                if let Some(value) = object.get(field).filter(|_| object["kind"] == "Status") {
                    self.event["responseStatus"][field] = value.clone();
                }
            }
            if self.wants_response() {
                self.event["responseObject"] = object;
            }
        }
        self.emit(Stage::ResponseComplete);
    }
}

fn drop_managed_fields(object: &mut Value) {
    if let Some(metadata) = object.get_mut("metadata").and_then(Value::as_object_mut) {
        metadata.remove("managedFields");
    }
}

fn format_of(headers: &HeaderMap) -> Format {
    let content_type = headers.get(CONTENT_TYPE).and_then(|value| value.to_str().ok());
    let name = content_type.unwrap_or_default().split(';').next().unwrap_or_default();
    match name.trim().to_ascii_lowercase() {
        name if name.ends_with("protobuf") => Format::Protobuf,
        name if name.ends_with("yaml") => Format::Yaml,
        _ => Format::Json,
    }
}

fn reference(path: &ResourcePath) -> Value {
    let fields = [
        ("apiGroup", &path.group),
        ("apiVersion", &path.version),
        ("resource", &path.plural),
        ("subresource", &path.subresource),
        ("namespace", &path.namespace),
        ("name", &path.name),
    ];
    fields
        .into_iter()
        .filter(|(_, text)| !text.is_empty())
        .map(|(field, text)| (field, &**text))
        .collect()
}

/// The addresses that proxies report, which a client can forge, and last that of the connection.
fn source_addresses(head: &Head<'_>) -> Vec<IpAddr> {
    let reported = ["x-forwarded-for", "x-real-ip"].into_iter();
    let reported = reported.filter_map(|name| head.headers.get(name)?.to_str().ok());
    let mut addresses: Vec<IpAddr> = reported
        .flat_map(|list| list.split(','))
        .filter_map(|one| one.trim().parse().ok())
        .collect();
    addresses.extend(head.extensions.get::<ClientAddress>().map(|address| address.0));
    addresses.dedup();
    addresses
}
