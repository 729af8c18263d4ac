//! Pods that CNI plug-ins attach, in place of the built-in bridge.

use std::collections::BTreeMap;

use network::HostPort;
use network::cni::Attachment;
use objects::quantity::Quantity;
use serde_json::{Map, Value, json};

use super::directory::NetworkRecord;
use super::pod::Pod;
use super::state::{Containers, failed};
use runtime_contract::{Error, SandboxConfig};

pub(super) const SET_UP: &str = "set up the pod's network";
pub(super) const TEAR_DOWN: &str = "tear down the pod's network";
/// Bits per second that the bandwidth annotations may ask for, as upstream.
const RATES: std::ops::RangeInclusive<i64> = 1_000..=1_000_000_000_000_000;
const NO_PORT_MAPPINGS: &str = "No CNI plugin has the capability portMappings, so the pod's host ports work only if \
    the network's agent serves them. Otherwise add portmap to the CNI configuration.";
const NO_BANDWIDTH: &str = "No CNI plugin has the capability bandwidth, so the pod's bandwidth annotations hold only \
    if a network's agent enforces them. Otherwise install and chain the plugin bandwidth.";

impl Containers {
    /// `None` on a node with the built-in bridge. Host ports are left to the plug-ins.
    pub(crate) fn plan_cni(
        &self,
        id: &str,
        config: &SandboxConfig,
    ) -> Result<Option<NetworkRecord>, Error> {
        let Some(directories) = &self.config.cni else { return Ok(None) };
        let ports = crate::ports::host_ports(config).map_err(failed(SET_UP))?;
        let runtime = capabilities(config, &ports)?;
        let attachment = Attachment::plan(directories, id, arguments(id, config), runtime)
            .map_err(failed(SET_UP))?;
        let mut warnings = Vec::new();
        if !ports.is_empty() && !attachment.passes("portMappings") {
            warnings.push(NO_PORT_MAPPINGS.to_owned());
        }
        warnings.extend(bandwidth_warning(config, Some(&attachment)));
        Ok(Some(NetworkRecord {
            netns: self.names.netns(id),
            veth: self.names.veth(id),
            address: std::net::Ipv4Addr::UNSPECIFIED,
            address6: None,
            host_ports: Vec::new(),
            cni: Some(Box::new(attachment)),
            chain: None,
            warnings,
        }))
    }
}

/// The value of `CNI_ARGS`.
pub(super) fn arguments(id: &str, config: &SandboxConfig) -> String {
    let SandboxConfig { name, namespace, uid, .. } = config;
    format!(
        "IgnoreUnknown=1;K8S_POD_NAMESPACE={namespace};K8S_POD_NAME={name};\
         K8S_POD_INFRA_CONTAINER_ID={id};K8S_POD_UID={uid}"
    )
}

/// The arguments for plug-ins that declare these capabilities.
pub(super) fn capabilities(
    config: &SandboxConfig,
    ports: &[HostPort],
) -> Result<Map<String, Value>, Error> {
    let mut runtime = Map::new();
    runtime.insert("io.kubernetes.cri.pod-annotations".to_owned(), json!(config.annotations));
    if !ports.is_empty() {
        runtime.insert("portMappings".to_owned(), ports.iter().flat_map(mappings).collect());
    }
    let limits = bandwidth(&config.annotations).map_err(failed(SET_UP))?;
    if !limits.is_empty() {
        runtime.insert("bandwidth".to_owned(), limits.into());
    }
    Ok(runtime)
}

/// True if the pod has a bandwidth annotation, valid or not.
pub(super) fn limits_bandwidth(config: &SandboxConfig) -> bool {
    !bandwidth(&config.annotations).is_ok_and(|limits| limits.is_empty())
}

pub(super) fn bandwidth_warning(
    config: &SandboxConfig,
    attachment: Option<&Attachment>,
) -> Option<String> {
    let is_passed = attachment.is_some_and(|one| one.passes("bandwidth"));
    (limits_bandwidth(config) && !is_passed).then(|| NO_BANDWIDTH.to_owned())
}

/// Runs the plug-ins of a pod that has some, and notes their result.
pub(super) async fn add(pod: &Pod) -> Result<(), Error> {
    let Some(mut network) = pod.state().record.network.clone() else { return Ok(()) };
    if let Some(attachment) = &mut network.cni {
        network.address = attachment.add(&network.netns).await.map_err(failed(SET_UP))?;
        network.address6 = attachment.ipv6();
        pod.update(|state| state.record.network = Some(network));
    }
    Ok(())
}

pub(super) async fn delete(network: &NetworkRecord) -> Result<(), Error> {
    let Some(attachment) = &network.cni else { return Ok(()) };
    attachment.delete(&network.netns).await.map_err(failed(TEAR_DOWN))
}

fn mappings(port: &HostPort) -> impl Iterator<Item = Value> {
    network::reach::host_ips(port).into_iter().map(|host_ip| {
        json!({
            "hostPort": port.host_port,
            "containerPort": port.container_port,
            "protocol": port.protocol.keyword(),
            "hostIP": host_ip,
        })
    })
}

fn bandwidth(annotations: &BTreeMap<String, String>) -> Result<Map<String, Value>, String> {
    let mut limits = Map::new();
    for direction in ["ingress", "egress"] {
        let key = format!("kubernetes.io/{direction}-bandwidth");
        let Some(text) = annotations.get(&key) else { continue };
        let rate =
            Quantity::parse(text).ok().map(|rate| rate.value()).filter(|rate| RATES.contains(rate));
        let rate =
            rate.ok_or_else(|| format!("the annotation {key} must be a quantity from 1k to 1P"))?;
        limits.insert(format!("{direction}Rate"), rate.into());
        // The plug-in needs a burst; containerd gives this one.
        limits.insert(format!("{direction}Burst"), u32::MAX.into());
    }
    Ok(limits)
}
