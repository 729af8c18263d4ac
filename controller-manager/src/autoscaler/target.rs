//! The `scale` subresource of an autoscaler's target.

use std::sync::Arc;

use kube::Client;
use serde_json::json;

use super::object::{Autoscaler, Reference};
use crate::error::Result;
use crate::kit::Collection;
use crate::kit::dynamic::{Kind, Kinds};
use crate::objects::{Light, Scale};

/// The kind that a reference names.
pub async fn kind_of(client: &Client, reference: &Reference) -> Result<Arc<Kind>> {
    let kinds = Kinds::discover_referenced(client, &reference.api_version).await?;
    kinds.require(&reference.api_version, &reference.kind)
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
    objects: Arc<Collection>,
    path: String,
}

impl Target {
    pub async fn of(client: &Client, autoscaler: &Autoscaler) -> Result<Self> {
        let reference = &autoscaler.spec.scale_target_ref;
        let objects = kind_of(client, reference).await?.objects(client, autoscaler.namespace());
        Ok(Self { objects: Arc::new(objects), path: format!("{}/scale", escape(&reference.name)) })
    }

    pub async fn scale(&self) -> Result<Scale> {
        self.objects.read(&self.path).await
    }

    /// Unconditional, because every change of the target's status would conflict.
    pub async fn resize(&self, mut scale: Scale, replicas: i64) -> Result<()> {
        scale.metadata.resource_version = None;
        let scale = json!({
            "apiVersion": "autoscaling/v1", "kind": "Scale", "metadata": scale.metadata,
            "spec": {"replicas": replicas},
        });
        self.objects.replace(&self.path, &scale).await.map(drop)
    }
}
