//! The provider of hollow pods: no file, volume, image or device, and probes and hooks that succeed.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;

use super::{PodProvider, Profile, Provider, Refusal, SandboxError};
use crate::pod::types::{Container as Spec, Pod};
use crate::pod::worker::Scope;
use crate::pod::{actual, sandbox};
use crate::runtime::{ContainerConfig, Sandbox, SandboxConfig};

pub struct Simulated;

impl Provider for Simulated {
    fn profile(&self) -> Profile {
        Profile {
            resync_interval: Duration::from_secs(600), // Hollow pods change only by events.
            reports_steps: false,
            started: "Container simulated: no process runs, and nothing answers at its address",
        }
    }

    fn for_pod(&self) -> Box<dyn PodProvider> {
        Box::new(Self)
    }

    fn check_streams(&self, node: &str) -> Result<(), String> {
        Err(format!(
            "the pods of node {node} are simulated and have no process: real ones need --runtime containers"
        ))
    }
}

#[async_trait]
impl PodProvider for Simulated {
    async fn sandbox_config(
        &mut self,
        scope: &Scope,
        pod: &Arc<Pod>,
        attempt: u32,
    ) -> Result<SandboxConfig, SandboxError> {
        sandbox::config(&scope.shared, pod, attempt).map_err(SandboxError::Creation)
    }

    async fn container_config(
        &mut self,
        _: &Scope,
        pod: &Arc<Pod>,
        _: &Sandbox,
        spec: &Spec,
        attempt: u32,
    ) -> Result<ContainerConfig, Refusal> {
        Ok(ContainerConfig {
            name: spec.name.clone(),
            is_init: actual::runs_before_others(pod, spec),
            attempt,
            image: spec.image.clone(),
            ..ContainerConfig::default()
        })
    }
}
