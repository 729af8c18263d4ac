//! The documents of one `init` or `join`, with their defaults.

use std::net::{IpAddr, Ipv4Addr};
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, ensure};
use findings::Findings;
use objects::fields::{at, items, number, text, text_or};
use serde_json::Value;

use super::values::{DEFAULT_PORT, host_and_port, url};
use super::{defaults, file, placeholders, texts};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    Init,
    Join,
}

impl Role {
    pub fn kind(self) -> &'static str {
        match self {
            Self::Init => "InitConfiguration",
            Self::Join => "JoinConfiguration",
        }
    }

    /// Path of the fields that only a server has.
    pub fn server_prefix(self) -> &'static str {
        match self {
            Self::Init => "",
            Self::Join => "controlPlane.",
        }
    }
}

pub struct Configuration {
    pub role: Role,
    /// The Init- or JoinConfiguration.
    pub node: Value,
    pub cluster: Value,
    pub kubelet: Value,
    /// Null without a KubeProxyConfiguration.
    pub proxy: Value,
    /// Findings of the reading of the file, which [`Self::checked`] completes and tells.
    pub findings: Findings,
}

impl Configuration {
    pub fn new(role: Role) -> Self {
        Self {
            role,
            node: defaults::node(role),
            cluster: defaults::cluster(),
            kubelet: defaults::kubelet(),
            proxy: Value::Null,
            findings: Findings::default(),
        }
    }

    /// Without a role, the file's kinds decide.
    pub fn read(file: &Path, role: Option<Role>) -> anyhow::Result<Self> {
        Self::parse(&base::textfile::read(file)?, role).with_context(|| file.display().to_string())
    }

    pub fn parse(source: &str, role: Option<Role>) -> anyhow::Result<Self> {
        let mut findings = Findings::default();
        let all = file::sound_parts(source, &mut findings)?;
        let joins = all.iter().any(|document| document["kind"] == Role::Join.kind());
        let only_joins = joins && all.len() == 1;
        let mut config =
            Self::new(role.unwrap_or(if only_joins { Role::Join } else { Role::Init }));
        let fits = if config.role == Role::Join { joins } else { !only_joins };
        ensure!(fits, "it has no {}", config.role.kind());
        for document in &all {
            let target = match (text(document, "kind"), config.role) {
                (kind, role) if kind == role.kind() => &mut config.node,
                ("ClusterConfiguration", Role::Init) => &mut config.cluster,
                ("KubeletConfiguration", Role::Init) => &mut config.kubelet,
                ("KubeProxyConfiguration", Role::Init) => &mut config.proxy,
                (kind, _) => {
                    findings.ignore(format!("{kind} (it is not for this command)"));
                    continue;
                }
            };
            *target = objects::patch::merge(target, document);
        }
        placeholders::remove(&mut config.node, &mut findings);
        Ok(Self { findings, ..config })
    }

    pub fn service_ranges(&self) -> anyhow::Result<apiserver::ServiceRanges> {
        let field = "networking.serviceSubnet";
        text_or(&self.cluster, field, defaults::SERVICE_SUBNET).parse().context(field)
    }

    /// The tenth address of the IPv4 Service range.
    pub fn dns_address(&self) -> anyhow::Result<Ipv4Addr> {
        let range = self
            .service_ranges()?
            .v4()
            .context("networking.serviceSubnet: an IPv4 range is needed")?;
        Ok((range.network().to_bits() | 10).into())
    }

    pub fn is_server(&self) -> bool {
        self.role == Role::Init || self.node["controlPlane"].is_object()
    }

    pub fn has_external_etcd(&self) -> bool {
        !items(&self.cluster, "etcd.external.endpoints").is_empty()
    }

    pub fn server_field(&self, path: &str) -> &Value {
        at(&self.node, &format!("{}{path}", self.role.server_prefix())).unwrap_or(&Value::Null)
    }

    pub fn node_name(&self) -> String {
        match text(&self.node, "nodeRegistration.name") {
            "" => local::node_name::host_name(),
            name => name.to_owned(),
        }
    }

    pub fn address(&self) -> IpAddr {
        let own = text(self.server_field("localAPIEndpoint"), "advertiseAddress");
        let of_api = items(&self.cluster, "apiServer.extraArgs")
            .iter()
            .filter(|flag| self.role == Role::Init && flag["name"] == "advertise-address")
            .map(|flag| text(flag, "value"));
        let mut all = std::iter::once(own).chain(of_api).filter_map(|text| text.parse().ok());
        let given = all.find(|address: &IpAddr| !address.is_unspecified());
        local::address::advertised_address(given.unwrap_or(Ipv4Addr::UNSPECIFIED.into()))
    }

    pub fn port(&self) -> u16 {
        let given = u16::try_from(number(self.server_field("localAPIEndpoint"), "bindPort"));
        given.ok().filter(|port| *port != 0).unwrap_or(DEFAULT_PORT)
    }

    fn shared_endpoint(&self) -> Option<(String, u16)> {
        host_and_port(text(&self.cluster, "controlPlaneEndpoint"), self.port())
    }

    /// URL of the API for other hosts.
    pub fn server(&self) -> String {
        let (host, port) =
            self.shared_endpoint().unwrap_or_else(|| (self.address().to_string(), self.port()));
        url(&host, port)
    }

    /// Further names in the API's certificate.
    pub fn api_names(&self) -> Vec<String> {
        let names = texts(&self.cluster, "apiServer.certSANs").into_iter().map(str::to_lowercase);
        names.chain(self.shared_endpoint().map(|(host, _)| host)).collect()
    }

    pub fn timeout(&self, name: &str) -> Duration {
        let of = |node: &Value| settings::flags::duration(text(&node["timeouts"], name));
        of(&self.node)
            .or_else(|_| of(&defaults::node(self.role)))
            .expect("a timeout with a default")
    }
}
