//! The `scale` subresource of an autoscaler's target.

use kube::api::{GetParams, PostParams, Request};
use kube::{Client, Resource};
use serde_json::Value;

use super::object::Autoscaler;
use crate::dynamic::{Item, Kind, Kinds};
use crate::error::message;
use crate::kit::json::text;
use crate::objects::Light;

/// The kind that a reference names.
pub async fn kind_of(client: &Client, reference: &Value) -> Result<Kind, String> {
    let kinds = Kinds::discover(client).await.map_err(|error| message(&error))?;
    let (version, kind) = (text(&reference["apiVersion"]), text(&reference["kind"]));
    let found = kinds.find(version, kind).map(|kind| Kind::clone(kind));
    found.ok_or_else(|| format!("no matches for kind {kind:?} in version {version:?}"))
}

/// User's text as one path segment or query value.
pub fn escape(text: &str) -> String {
    let escaped = text.bytes().map(|byte| match byte {
        b'-' | b'.' | b'_' | b'0'..=b'9' | b'a'..=b'z' | b'A'..=b'Z' => {
            char::from(byte).to_string()
        }
        _ => format!("%{byte:02X}"),
    });
    escaped.collect()
}

#[derive(Clone)]
pub struct Target {
    collection: String,
    name: String,
}

impl Target {
    pub async fn of(client: &Client, autoscaler: &Autoscaler) -> Result<Self, String> {
        let reference = &autoscaler.spec.scale_target_ref;
        let kind = kind_of(client, reference).await?;
        let collection = Item::url_path(&kind.resource, Some(autoscaler.namespace()));
        Ok(Self { collection, name: escape(text(&reference["name"])) })
    }

    pub async fn scale(&self, client: &Client) -> kube::Result<Value> {
        let request = Request::new(&self.collection)
            .get(&format!("{}/scale", self.name), &GetParams::default());
        client.request(request.map_err(kube::Error::BuildRequest)?).await
    }

    /// Unconditional, because every change of the target's status would conflict.
    pub async fn resize(
        &self,
        client: &Client,
        mut scale: Value,
        replicas: i64,
    ) -> kube::Result<()> {
        scale["spec"]["replicas"] = replicas.into();
        scale["metadata"]["resourceVersion"] = Value::Null;
        let (params, body) = (PostParams::default(), scale.to_string().into_bytes());
        let request =
            Request::new(&self.collection).replace_subresource("scale", &self.name, &params, body);
        client.request_text(request.map_err(kube::Error::BuildRequest)?).await.map(drop)
    }
}
