//! Flags of `init` and `join`. Each sets a field of the configuration, and wins over the file.

use std::net::IpAddr;
use std::path::PathBuf;

use anyhow::bail;
use local::exit::Usage;
use serde_json::{Value, json};

use super::config::{Configuration, Role, set};

#[derive(Debug, clap::Args)]
pub struct Common {
    /// kubeadm's configuration file
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Keep everything in this directory, and leave /etc and systemd alone
    #[arg(long, value_name = "DIR", env = "CORACLE_DATA_DIR")]
    pub data_dir: Option<PathBuf>,
    /// Name of the node [default: this host's]
    #[arg(long, value_name = "NAME")]
    node_name: Option<String>,
    /// Socket of a container runtime [default: the built-in runtime]
    #[arg(long, value_name = "URL")]
    cri_socket: Option<String>,
    /// Address of this host's API server [default: that of the default route]
    #[arg(long, value_name = "IP")]
    apiserver_advertise_address: Option<IpAddr>,
    /// Port of this host's API server [default: 6443]
    #[arg(long, value_name = "P")]
    apiserver_bind_port: Option<u16>,
    /// Key of the uploaded certificates, 64 hexadecimal digits
    #[arg(long, value_name = "KEY")]
    certificate_key: Option<String>,
    /// Bootstrap token, such as abcdef.0123456789abcdef
    #[arg(long)]
    token: Option<String>,
    /// Checks whose failure is only a warning, or `all`
    #[arg(long, value_name = "CHECKS", value_delimiter = ',')]
    ignore_preflight_errors: Option<Vec<String>>,
    /// Phases to skip
    #[arg(long, value_name = "PHASES", value_delimiter = ',')]
    skip_phases: Option<Vec<String>>,
    /// Print the phases and the command that would run, and change nothing
    #[arg(long)]
    dry_run: bool,
    /// Above 0, print the command that is started
    #[arg(short, long = "v", value_name = "LEVEL", default_value_t = 0)]
    pub verbosity: u8,
    /// Additional flags for `coracle server` or `coracle agent` on this host
    #[arg(last = true)]
    pub flags: Vec<String>,
}

#[derive(Debug, clap::Args)]
pub struct Init {
    /// `phase NAME` runs one phase
    #[arg(value_name = "phase NAME")]
    pub words: Vec<String>,
    #[command(flatten)]
    pub common: Common,
    /// Additional names and addresses in the API's certificate
    #[arg(long, value_name = "NAMES", value_delimiter = ',')]
    apiserver_cert_extra_sans: Option<Vec<String>>,
    /// Shared address of all servers, such as a load balancer's
    #[arg(long, value_name = "HOST[:PORT]")]
    control_plane_endpoint: Option<String>,
    /// Addresses of all pods [default: 10.244.0.0/16]
    #[arg(long, value_name = "CIDR")]
    pod_network_cidr: Option<String>,
    /// Addresses of Services [default: 10.96.0.0/12]
    #[arg(long, value_name = "CIDR")]
    service_cidr: Option<String>,
    /// DNS domain of Services [default: cluster.local]
    #[arg(long, value_name = "NAME")]
    service_dns_domain: Option<String>,
    /// Version of Kubernetes; it must be this binary's
    #[arg(long, value_name = "VERSION")]
    kubernetes_version: Option<String>,
    /// Registry of the images that upstream nodes pull
    #[arg(long, value_name = "REGISTRY")]
    image_repository: Option<String>,
    /// Directory with CAs of your own; if missing, a link to the PKI [default: /etc/kubernetes/pki]
    #[arg(long, value_name = "DIR")]
    cert_dir: Option<String>,
    /// Lifetime of the token, 0 for no expiry [default: 24h]
    #[arg(long, value_name = "DURATION")]
    token_ttl: Option<String>,
    /// Keep the CAs, encrypted, in the cluster for two hours, for `join --control-plane`
    #[arg(long)]
    pub upload_certs: bool,
    /// Do not print the token
    #[arg(long)]
    pub skip_token_print: bool,
    /// Do not print the key of the uploaded certificates
    #[arg(long)]
    pub skip_certificate_key_print: bool,
}

#[derive(Debug, clap::Args)]
pub struct Join {
    /// An API server of the cluster; after `phase NAME`, one phase runs
    #[arg(value_name = "HOST:PORT")]
    pub words: Vec<String>,
    #[command(flatten)]
    pub common: Common,
    /// Join as a server
    #[arg(long)]
    control_plane: bool,
    /// Hash of the public key of the cluster's CA
    #[arg(long, value_name = "sha256:HEX", value_delimiter = ',')]
    discovery_token_ca_cert_hash: Option<Vec<String>>,
    /// Trust any server that knows the token
    #[arg(long)]
    discovery_token_unsafe_skip_ca_verification: bool,
    /// Token by which the cluster is recognized [default: --token]
    #[arg(long, value_name = "TOKEN")]
    discovery_token: Option<String>,
    /// Kubeconfig with the cluster's server and CA, instead of a discovery by token
    #[arg(long, value_name = "FILE")]
    discovery_file: Option<String>,
    /// Token with which the node requests its certificate [default: --token]
    #[arg(long, value_name = "TOKEN")]
    tls_bootstrap_token: Option<String>,
}

impl Common {
    fn read(&self, role: Role) -> anyhow::Result<Configuration> {
        self.config.as_ref().map_or_else(
            || Ok(Configuration::new(role)),
            |file| Configuration::read(file, Some(role)),
        )
    }

    fn apply(&self, config: &mut Configuration) -> anyhow::Result<()> {
        let (is_server, server) = (config.is_server(), config.role.server_prefix());
        let node = &mut config.node;
        set(node, "nodeRegistration.name", json!(self.node_name));
        set(node, "nodeRegistration.criSocket", json!(self.cri_socket));
        set(node, "nodeRegistration.ignorePreflightErrors", json!(self.ignore_preflight_errors));
        set(node, "skipPhases", json!(self.skip_phases));
        set(node, "dryRun", switch(self.dry_run));
        for (flag, path, value) in self.server_fields() {
            if !is_server && !value.is_null() {
                bail!(Usage(format!("{flag} is for a server: add --control-plane")));
            }
            set(node, &format!("{server}{path}"), value);
        }
        Ok(())
    }

    fn server_fields(&self) -> [(&str, &str, Value); 3] {
        [
            (
                "--apiserver-advertise-address",
                "localAPIEndpoint.advertiseAddress",
                json!(self.apiserver_advertise_address),
            ),
            ("--apiserver-bind-port", "localAPIEndpoint.bindPort", json!(self.apiserver_bind_port)),
            ("--certificate-key", "certificateKey", json!(self.certificate_key)),
        ]
    }
}

impl Init {
    pub fn configuration(&self) -> anyhow::Result<Configuration> {
        let mut config = self.common.read(Role::Init)?;
        self.common.apply(&mut config)?;
        let cluster = &mut config.cluster;
        set(cluster, "apiServer.certSANs", json!(self.apiserver_cert_extra_sans));
        set(cluster, "controlPlaneEndpoint", json!(self.control_plane_endpoint));
        set(cluster, "networking.podSubnet", json!(self.pod_network_cidr));
        set(cluster, "networking.serviceSubnet", json!(self.service_cidr));
        set(cluster, "networking.dnsDomain", json!(self.service_dns_domain));
        set(cluster, "kubernetesVersion", json!(self.kubernetes_version));
        set(cluster, "imageRepository", json!(self.image_repository));
        set(cluster, "certificatesDir", json!(self.cert_dir));
        let tokens = &mut config.node["bootstrapTokens"];
        if tokens.get(0).is_none() {
            *tokens = json!([{}]);
        }
        set(&mut tokens[0], "token", json!(self.common.token));
        set(&mut tokens[0], "ttl", json!(self.token_ttl));
        config.checked()
    }
}

impl Join {
    pub fn configuration(&self, endpoint: Option<&String>) -> anyhow::Result<Configuration> {
        let mut config = self.common.read(Role::Join)?;
        if self.control_plane && !config.is_server() {
            config.node["controlPlane"] = json!({});
        }
        self.common.apply(&mut config)?;
        let (discovery, token) = (&mut config.node["discovery"], self.common.token.as_ref());
        set(discovery, "file.kubeConfigPath", json!(self.discovery_file));
        set(discovery, "tlsBootstrapToken", json!(self.tls_bootstrap_token.as_ref().or(token)));
        let token = self.discovery_token.as_ref().or(token.filter(|_| discovery["file"].is_null()));
        set(discovery, "bootstrapToken.token", json!(token));
        set(discovery, "bootstrapToken.apiServerEndpoint", json!(endpoint));
        set(discovery, "bootstrapToken.caCertHashes", json!(self.discovery_token_ca_cert_hash));
        let trusts_anyone = switch(self.discovery_token_unsafe_skip_ca_verification);
        set(discovery, "bootstrapToken.unsafeSkipCAVerification", trusts_anyone);
        config.checked()
    }
}

/// A switch that is not given leaves its field alone.
fn switch(is_given: bool) -> Value {
    json!(is_given.then_some(true))
}
