//! The documents of one `init` or `join`, with their defaults.

use std::net::{IpAddr, Ipv4Addr};
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use objects::fields::{at, flag, has, items, number, text, text_or};
use serde_json::{Value, json};

use super::values::{DEFAULT_PORT, host_and_port, url};
use super::{defaults, documents, fields, set, texts};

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
}

impl Configuration {
    pub fn new(role: Role) -> Self {
        Self {
            role,
            node: defaults::node(role),
            cluster: defaults::cluster(),
            kubelet: defaults::kubelet(),
            proxy: Value::Null,
        }
    }

    /// Without a role, the file's kinds decide.
    pub fn read(file: &Path, role: Option<Role>) -> anyhow::Result<Self> {
        Self::parse(&base::textfile::read(file)?, role).with_context(|| file.display().to_string())
    }

    pub fn parse(source: &str, role: Option<Role>) -> anyhow::Result<Self> {
        let all = documents(source)?;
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
                    eprintln!("warning: {kind} is not for this command");
                    continue;
                }
            };
            *target = objects::patch::merge(target, document);
        }
        Ok(config)
    }

    /// Refuses what cannot be honoured, and prints warnings.
    pub fn checked(mut self) -> anyhow::Result<Self> {
        for warning in fields::check_values(&[&self.node, &self.cluster])? {
            eprintln!("warning: {warning}");
        }
        if has(&self.cluster, "etcd.external") {
            ensure!(
                self.has_external_etcd(),
                "ClusterConfiguration.etcd.external.endpoints: at least one is needed"
            );
        }
        if self.kubelet != defaults::kubelet() {
            eprintln!(
                "warning: the KubeletConfiguration is for workers; the nodes of servers do not read it"
            );
        }
        if !has(&self.kubelet, "clusterDNS") {
            self.kubelet["clusterDNS"] = json!([self.dns_address()?]);
        }
        self.cluster["kubernetesVersion"] = defaults::cluster()["kubernetesVersion"].take();
        match self.role {
            Role::Init => self.take_proxy_phase(),
            Role::Join => check_discovery(&self.node["discovery"])?,
        }
        Ok(self)
    }

    /// The proxy is no phase here, but a setting that joining nodes follow.
    fn take_proxy_phase(&mut self) {
        let skipped = texts(&self.node, "skipPhases").into_iter();
        let (proxy, others): (Vec<&str>, Vec<&str>) =
            skipped.partition(|phase| *phase == "addon/kube-proxy");
        if !proxy.is_empty() {
            set(&mut self.cluster, "proxy.disabled", true.into());
            self.node["skipPhases"] = json!(others);
        }
    }

    pub fn service_ranges(&self) -> anyhow::Result<apiserver::ServiceRanges> {
        let field = "networking.serviceSubnet";
        text_or(&self.cluster, field, defaults::SERVICE_SUBNET).parse().context(field)
    }

    /// The tenth address of the IPv4 Service range.
    fn dns_address(&self) -> anyhow::Result<Ipv4Addr> {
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
            "" => crate::node_name::host_name(),
            name => name.to_owned(),
        }
    }

    pub fn address(&self) -> IpAddr {
        let given = text(self.server_field("localAPIEndpoint"), "advertiseAddress").parse();
        crate::host::address::advertised_address(given.unwrap_or(Ipv4Addr::UNSPECIFIED.into()))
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
        let of = |node: &Value| crate::flags::duration(text(&node["timeouts"], name));
        of(&self.node)
            .or_else(|_| of(&defaults::node(self.role)))
            .expect("a timeout with a default")
    }
}

fn check_discovery(discovery: &Value) -> anyhow::Result<()> {
    let by_token = &discovery["bootstrapToken"];
    if !text(discovery, "file.kubeConfigPath").is_empty() {
        ensure!(
            by_token.is_null(),
            "--discovery-file names the server and its authority: leave out HOST:PORT and the discovery token"
        );
    } else if text(by_token, "token").is_empty() || text(by_token, "apiServerEndpoint").is_empty() {
        bail!(
            "HOST:PORT and --token are needed, or --discovery-file; `token create --print-join-command` on a server prints them"
        );
    } else if items(by_token, "caCertHashes").is_empty()
        && !flag(by_token, "unsafeSkipCAVerification")
    {
        bail!(
            "--discovery-token-ca-cert-hash is needed, or --discovery-token-unsafe-skip-ca-verification"
        );
    }
    Ok(())
}
