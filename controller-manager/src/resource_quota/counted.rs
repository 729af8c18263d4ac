//! A watched object of any kind, which is parsed only if its namespace has a quota.

use std::borrow::Cow;

use client::light::light_metadata;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::Resource;
use kube::core::{ApiResource, DynamicResourceScope};
use serde::Deserialize;
use serde_json::value::RawValue;
use serde_json::{Value, json};

/// Without `WHOLE`, only its metadata is requested.
#[derive(Deserialize)]
pub struct Counted<const WHOLE: bool> {
    #[serde(deserialize_with = "light_metadata")]
    pub metadata: ObjectMeta,
    spec: Option<Box<RawValue>>,
    status: Option<Box<RawValue>>,
}

impl<const WHOLE: bool> Counted<WHOLE> {
    pub fn name(&self) -> &str {
        self.metadata.name.as_deref().unwrap_or_default()
    }

    /// The object as far as its usage depends on it.
    pub fn parse(&self) -> Value {
        if !WHOLE {
            return Value::Null;
        }
        json!({"metadata": self.metadata, "spec": self.spec, "status": self.status})
    }
}

impl<const WHOLE: bool> client::Decode for Counted<WHOLE> {
    fn decode(json: &str) -> serde_json::Result<Self> {
        serde_json::from_str(json)
    }
}

impl<const WHOLE: bool> Resource for Counted<WHOLE> {
    type DynamicType = ApiResource;
    type Scope = DynamicResourceScope;

    fn kind(resource: &ApiResource) -> Cow<'_, str> {
        resource.kind.as_str().into()
    }
    fn group(resource: &ApiResource) -> Cow<'_, str> {
        resource.group.as_str().into()
    }
    fn version(resource: &ApiResource) -> Cow<'_, str> {
        resource.version.as_str().into()
    }
    fn plural(resource: &ApiResource) -> Cow<'_, str> {
        resource.plural.as_str().into()
    }
    fn metadata_api() -> bool {
        !WHOLE
    }
    fn meta(&self) -> &ObjectMeta {
        &self.metadata
    }
    fn meta_mut(&mut self) -> &mut ObjectMeta {
        &mut self.metadata
    }
}
