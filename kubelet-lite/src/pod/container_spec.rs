//! Containers of a pod's spec: only the fields that the kubelet uses.

use std::collections::BTreeMap;

use objects::view::view;
use serde::{Deserialize, Serialize};

use super::types::{RestartPolicy, SecurityContext};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
pub enum PullPolicy {
    Always,
    IfNotPresent,
    Never,
}

#[view("core.v1.Container", "core.v1.EphemeralContainer")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Container {
    pub name: String,
    pub image: String,
    pub image_pull_policy: Option<PullPolicy>,
    pub command: Vec<String>,
    pub args: Vec<String>,
    pub working_dir: String,
    pub env: Vec<EnvVar>,
    pub env_from: Vec<EnvFrom>,
    pub ports: Vec<ContainerPort>,
    pub resources: ResourceRequirements,
    pub volume_mounts: Vec<VolumeMount>,
    pub volume_devices: Vec<VolumeDevice>,
    pub liveness_probe: Option<Box<Probe>>,
    pub readiness_probe: Option<Box<Probe>>,
    pub startup_probe: Option<Box<Probe>>,
    pub lifecycle: Option<Box<Lifecycle>>,
    pub termination_message_path: Option<String>,
    pub termination_message_policy: Option<String>,
    pub security_context: Option<Box<SecurityContext>>,
    pub stdin: bool,
    pub stdin_once: bool,
    pub tty: bool,
    pub restart_policy: Option<RestartPolicy>,
    pub restart_policy_rules: Vec<RestartRule>,
    pub resize_policy: Vec<ResizePolicy>,
    /// Of an ephemeral container: the one whose processes it sees.
    pub target_container_name: String,
}

#[view("core.v1.ContainerResizePolicy")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct ResizePolicy {
    pub resource_name: String,
    pub restart_policy: String,
}

impl Container {
    /// Upstream's default: `Always` for `:latest` or no tag, otherwise `IfNotPresent`. The
    /// apiserver writes it into the pod; this covers a pod stored without.
    pub fn pull_policy(&self) -> PullPolicy {
        self.image_pull_policy.unwrap_or_else(|| match image_tag(&self.image) {
            None | Some("latest") => PullPolicy::Always,
            Some(_) => PullPolicy::IfNotPresent,
        })
    }

    pub fn post_start(&self) -> Option<&Handler> {
        self.lifecycle.as_ref()?.post_start.as_ref()
    }
}

/// An exception from the restart policy for some exit codes.
#[view("core.v1.ContainerRestartRule")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct RestartRule {
    /// `Restart` or `RestartAllContainers`.
    pub action: String,
    pub exit_codes: ExitCodes,
}

#[view("core.v1.ContainerRestartRuleOnExitCodes")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct ExitCodes {
    /// `In` or `NotIn`.
    pub operator: String,
    pub values: Vec<i32>,
}

impl ExitCodes {
    pub fn contain(&self, exit_code: i32) -> bool {
        self.values.contains(&exit_code) == (self.operator == "In")
    }
}

/// The tag of a reference; a digest counts as one.
fn image_tag(image: &str) -> Option<&str> {
    if let Some((_, digest)) = image.split_once('@') {
        return Some(digest);
    }
    let last = image.rsplit('/').next().unwrap_or(image);
    last.split_once(':').map(|(_, tag)| tag)
}

#[view("core.v1.EnvVar")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct EnvVar {
    pub name: String,
    pub value: String,
    pub value_from: Option<Box<EnvSource>>,
}

#[view("core.v1.EnvVarSource")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct EnvSource {
    pub field_ref: Option<FieldRef>,
    pub resource_field_ref: Option<ResourceFieldRef>,
    pub config_map_key_ref: Option<KeyRef>,
    pub secret_key_ref: Option<KeyRef>,
    pub file_key_ref: Option<FileKeyRef>,
}

#[view("core.v1.FileKeySelector")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct FileKeyRef {
    pub volume_name: String,
    pub path: String,
    pub key: String,
    pub optional: bool,
}

#[view("core.v1.ObjectFieldSelector")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct FieldRef {
    pub field_path: String,
}

#[view("core.v1.ResourceFieldSelector")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct ResourceFieldRef {
    pub container_name: String,
    pub resource: String,
    pub divisor: Option<String>,
}

#[view("core.v1.ConfigMapKeySelector", "core.v1.SecretKeySelector")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct KeyRef {
    pub name: String,
    pub key: String,
    pub optional: Option<bool>,
}

#[view("core.v1.EnvFromSource")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct EnvFrom {
    pub prefix: String,
    pub config_map_ref: Option<OptionalReference>,
    pub secret_ref: Option<OptionalReference>,
}

#[view("core.v1.ConfigMapEnvSource", "core.v1.SecretEnvSource")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct OptionalReference {
    pub name: String,
    pub optional: Option<bool>,
}

#[view("core.v1.ContainerPort")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct ContainerPort {
    pub name: String,
    pub container_port: i32,
    /// 0 for none.
    pub host_port: i32,
    pub host_ip: String,
    pub protocol: String,
}

#[view("core.v1.ResourceRequirements", omit_empty)]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResourceRequirements {
    pub limits: BTreeMap<String, String>,
    pub requests: BTreeMap<String, String>,
}

#[view("core.v1.VolumeDevice")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct VolumeDevice {
    pub name: String,
    pub device_path: String,
}

#[view("core.v1.VolumeMount")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct VolumeMount {
    pub name: String,
    pub mount_path: String,
    pub sub_path: String,
    pub sub_path_expr: String,
    pub read_only: bool,
    pub mount_propagation: Option<String>,
    pub recursive_read_only: Option<String>,
    pub bind_mount_options: Vec<String>,
}

impl VolumeMount {
    pub fn is_recursively_read_only(&self, features: crate::runtime::Features) -> bool {
        match self.recursive_read_only.as_deref() {
            Some("Enabled") => true,
            Some("IfPossible") => features.recursive_readonly,
            _ => false,
        }
    }
}

#[view("core.v1.Lifecycle")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Lifecycle {
    pub post_start: Option<Handler>,
    pub pre_stop: Option<Handler>,
    pub stop_signal: Option<String>,
}

#[view("core.v1.LifecycleHandler", "core.v1.Probe")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Handler {
    pub exec: Option<ExecAction>,
    pub http_get: Option<HttpGetAction>,
    pub tcp_socket: Option<TcpSocketAction>,
    pub grpc: Option<GrpcAction>,
    pub sleep: Option<SleepAction>,
}

#[view("core.v1.ExecAction")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct ExecAction {
    pub command: Vec<String>,
}

#[view("core.v1.HTTPGetAction")]
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct HttpGetAction {
    pub path: String,
    pub port: Port,
    pub host: String,
    pub scheme: String,
    pub protocol: Option<String>,
    pub http_headers: Vec<HttpHeader>,
}

#[view("core.v1.HTTPHeader")]
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct HttpHeader {
    pub name: String,
    pub value: String,
}

#[view("core.v1.TCPSocketAction")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct TcpSocketAction {
    pub port: Port,
    pub host: String,
}

#[view("core.v1.GRPCAction")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct GrpcAction {
    pub port: i32,
    pub service: String,
    pub mode: Option<String>,
}

#[view("core.v1.SleepAction")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct SleepAction {
    pub seconds: i64,
}

/// A number, or the name of one of the container's ports.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum Port {
    Number(i32),
    Name(String),
}

impl Default for Port {
    fn default() -> Self {
        Self::Number(0)
    }
}

#[view("core.v1.Probe")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Probe {
    #[serde(flatten)]
    pub handler: Handler,
    pub initial_delay_seconds: Option<i64>,
    pub timeout_seconds: Option<i64>,
    pub period_seconds: Option<i64>,
    pub success_threshold: Option<u32>,
    pub failure_threshold: Option<u32>,
    pub termination_grace_period_seconds: Option<i64>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pull_policy_follows_the_tag_unless_it_is_given() {
        let cases = [
            ("nginx", None, PullPolicy::Always),
            ("nginx:latest", None, PullPolicy::Always),
            ("host:5000/nginx", None, PullPolicy::Always),
            ("host:5000/nginx:1.2", None, PullPolicy::IfNotPresent),
            ("nginx@sha256:00", None, PullPolicy::IfNotPresent),
            ("nginx:latest", Some(PullPolicy::Never), PullPolicy::Never),
        ];
        for (image, image_pull_policy, wanted) in cases {
            let container =
                Container { image: image.to_owned(), image_pull_policy, ..Default::default() };
            assert_eq!(container.pull_policy(), wanted, "{image}");
        }
    }
}
