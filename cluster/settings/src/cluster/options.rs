//! The settings of a control plane with its nodes.

use std::net::IpAddr;
use std::path::Path;
use std::time::Duration;

use certs::x509::KeyAlgorithm;
use controller_manager::LocalVolumes;
use kubelet_lite::RuntimeKind;
use local::exit::Usage;
use local::nodes::MAX_NODES;

use crate::api::ApiSettings;
use crate::api::etcd::EtcdOptions;
use crate::api::insecure_port::InsecurePort;
use crate::declaration::Declared;
use crate::flags::duration;
use crate::kinds::Directory;
use crate::node::network::AssignedRanges;
use crate::{OfRole, Record, Role, key};

/// Shortest lifetime: a third of it must suffice to reload a renewed certificate.
const SHORTEST_LIFETIME: Duration = Duration::from_secs(9);
const LONGEST_LIFETIME: Duration = Duration::from_secs(100 * 365 * 24 * 3600);
/// Least ratio of an authority's lifetime to that of its certificates. A rollover happens in the last
/// third; it waits for one certificate lifetime before the new authority signs, and for another until
/// the old one's certificates have expired.
const LIFETIME_RATIO: u32 = 6;

/// The settings of `coracle up`, which a server has too.
#[derive(Clone, Debug, Declared)]
pub struct Settings {
    /// Data directory of the cluster [default: /var/lib/coracle for root, else $XDG_DATA_HOME/coracle]
    #[arg(long, value_name = "DIR", env = "CORACLE_DATA_DIR")]
    #[setting(scope = Machine, topic = Cluster, common(Up, Server), effect = Lasting)]
    #[setting(ignored_in_tests, no_export_flag)]
    pub data_dir: Option<Directory>,
    /// Number of nodes
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=5000))]
    #[setting(scope = Machine, topic = Nodes, common(Up))]
    pub nodes: u32,
    /// Container runtime; `hollow`, or `simulated`, reports pods as running without running anything, `none` starts no node
    ///
    /// `auto` runs containers, except in a cluster that has only simulated its pods.
    #[arg(long, value_name = "auto|containers|cri|hollow|none", default_value = "auto")]
    #[arg(value_parser = crate::flags::runtime)]
    #[setting(scope = EachNode, topic = Runtime, common(Up, Server), value_aliases("simulated"))]
    #[setting(file = One("runtime"), no_export_flag)]
    pub runtime: RuntimeKind,
    /// Name of this host's node [default: that of the first start, or this host's]
    #[arg(long, alias = "hostname-override", value_name = "NAME", value_parser = crate::flags::node_name)]
    #[setting(scope = EachNode, topic = Nodes, common(Server), effect = Lasting, no_export_flag)]
    pub node_name: Option<String>,
    /// Address at which other hosts reach this one [default: --bind-address, or that of the default route]
    #[arg(long, visible_alias = "node-ip", value_name = "IP", value_parser = crate::flags::unicast)]
    #[setting(scope = EachNode, topic = Listeners, common(Server))]
    #[setting(for_other_hosts, ignored_in_tests, no_export_flag)]
    pub advertise_address: Option<IpAddr>,
    #[command(flatten)]
    pub isolation: super::isolation::IsolationOptions,
    #[command(flatten)]
    pub per_node: super::node_flags::NodeFlags,
    #[command(flatten)]
    pub containers: crate::node::runtime::RuntimeOptions,
    #[command(flatten)]
    pub network: crate::node::network::NetworkOptions,
    /// Address of the API and of all other ports; 0.0.0.0 opens them to other machines [default: 127.0.0.1]
    ///
    /// A flag that has no use but for other machines, such as --acme or --load-balancer-pool, makes 0.0.0.0 the default.
    #[arg(long, value_name = "IP")]
    #[setting(scope = Machine, topic = Listeners, common(Up, Server))]
    #[setting(file = One("networking.bindAddress"), ignored_in_tests)]
    #[setting(protects_unless("0.0.0.0", "::"))]
    pub bind_address: Option<IpAddr>,
    /// Port of the Kubernetes API, 0 for a free one [default: 6443, or a free one if it is in use]
    #[arg(long, value_name = "P")]
    #[setting(scope = Machine, topic = Listeners, common(Up, Server))]
    #[setting(file = One("networking.apiServerPort"), ignored_in_tests, no_export_flag)]
    #[setting(address = Port)]
    pub secure_port: Option<u16>,
    /// Port of the etcd API, 0 for a free one [default: 2379, or a free one if it is in use]
    #[arg(long, value_name = "P")]
    #[setting(scope = Machine, topic = Listeners, common(Up), ignored_in_tests)]
    #[setting(address = Port)]
    pub client_port: Option<u16>,
    /// Port for other members of the store, 0 for a free one [default: 2380, or a free one if it is
    /// in use]
    #[arg(long, value_name = "P")]
    #[setting(scope = Machine, topic = Listeners, common(Up), ignored_in_tests)]
    #[setting(address = Port)]
    pub peer_port: Option<u16>,
    /// Additional names and addresses in the API's certificate, separated by commas
    #[arg(long, value_name = "NAMES", value_delimiter = ',', value_parser = crate::flags::alternative_name)]
    #[setting(scope = EachNode, topic = Certificates, common(Server))]
    #[setting(ignored_in_tests, no_export_flag)]
    pub tls_san: Vec<String>,
    /// Address of the controller manager's port for metrics and health [default: --bind-address]
    #[arg(long, value_name = "IP", conflicts_with = "no_controller_manager")]
    #[setting(scope = EachNode, topic = ControlPlane, ignored_in_tests)]
    #[setting(protects_unless("0.0.0.0", "::"))]
    pub controller_manager_bind_address: Option<IpAddr>,
    /// Address of the scheduler's port for metrics and health [default: --bind-address]
    #[arg(long, value_name = "IP", conflicts_with = "no_scheduler")]
    #[setting(scope = EachNode, topic = ControlPlane, ignored_in_tests)]
    #[setting(protects_unless("0.0.0.0", "::"))]
    pub scheduler_bind_address: Option<IpAddr>,
    /// Do not listen for etcd clients or peers
    #[arg(long)]
    #[setting(scope = EachNode, topic = Store, common(Up), ignored_in_tests)]
    #[setting(protects)]
    pub no_etcd_listener: bool,
    #[command(flatten)]
    pub etcd: EtcdOptions,
    #[command(flatten)]
    pub parts: super::parts::PartOptions,
    /// Add the StorageClass `local-path`, as the default if there is none, and serve all classes of k3s's provisioner
    #[arg(long, conflicts_with = "no_local_volumes")]
    #[setting(scope = EachNode, topic = Nodes)]
    pub local_path_class: bool,
    /// Keep the volumes of k3s's classes in this directory on each node that has no --volumes-dir
    #[arg(long, value_name = "DIR")]
    #[setting(scope = EachNode, topic = Nodes)]
    pub local_path_dir: Option<Directory>,
    #[command(flatten)]
    pub preload: super::preload::PreloadOptions,
    #[command(flatten)]
    pub services: super::services::ServiceOptions,
    #[command(flatten)]
    pub local_registry: super::registry::LocalRegistryOptions,
    #[command(flatten)]
    pub metrics: crate::node::metrics::MetricsOptions,
    #[command(flatten)]
    pub service_ranges: super::kept_ranges::RangeOption,
    #[command(flatten)]
    pub insecure: InsecurePort,
    #[command(flatten)]
    pub preset: crate::node::preset::Preset,
    /// The settings that `--hardened` has turned on.
    #[arg(skip)]
    pub hardened_settings: Vec<String>,
    #[command(flatten)]
    pub settled: super::hardened::Settled,
    /// Algorithm of new keys: RSA-2048, RSA-3072, RSA-4096, ECDSA-P256 or ECDSA-P384
    ///
    /// As kubeadm's encryptionAlgorithm. Existing keys are kept until their certificates are renewed.
    #[arg(long, value_name = "ALGORITHM", default_value = "ECDSA-P256", value_parser = certs::cluster::key_algorithm)]
    #[setting(scope = EachNode, topic = Certificates, ignored_in_tests)]
    pub key_algorithm: KeyAlgorithm,
    /// Lifetime of the cluster's own certificates; they are renewed after two thirds of it
    #[arg(long, value_name = "DURATION", default_value = "8760h", value_parser = duration)]
    #[setting(scope = EachNode, topic = Certificates, ignored_in_tests)]
    pub cert_lifetime: Duration,
    /// Lifetime of the cluster's certificate authorities; they are replaced after two thirds of it
    #[arg(long, value_name = "DURATION", default_value = "87600h", value_parser = duration)]
    #[setting(scope = EachNode, topic = Certificates, ignored_in_tests)]
    pub ca_lifetime: Duration,
    /// Use a temporary data directory that is removed at exit
    #[arg(long, conflicts_with_all = ["data_dir", "memory"])]
    #[setting(scope = Machine, topic = Store, common(Up), effect = OneStart, ignored_in_tests)]
    pub ephemeral: bool,
    /// Keep the store in memory only: all data is lost when the process ends
    #[arg(long)]
    #[setting(scope = EachNode, topic = Store, common(Up), effect = OneStart, ignored_in_tests)]
    pub memory: bool,
    /// Bytes that the store may use before the cluster is read-only, such as 8GiB, or -1 for no quota;
    /// give all servers the same [default: 2GiB]
    #[arg(long, value_name = "BYTES", allow_negative_numbers = true, value_parser = quota)]
    #[setting(scope = EachNode, topic = Store, ignored_in_tests)]
    pub quota_backend_bytes: Option<i64>,
    /// Let any host read the store's metrics without credentials
    #[arg(long)]
    #[setting(scope = EachNode, topic = Listeners, for_other_hosts, ignored_in_tests)]
    pub expose_store_metrics: bool,
    /// Port of a real node's /healthz on loopback, 0 for none [default: 10248 on the host's own node, if free]
    #[arg(long, value_name = "P")]
    #[setting(scope = EachNode, topic = Listeners, address = LoopbackPort, ignored_in_tests)]
    pub healthz_port: Option<u16>,
    #[command(flatten)]
    pub timers: super::store_timers::StoreTimers,
    #[command(flatten)]
    pub api: ApiSettings,
    /// Encrypt Secrets in the store from now on, with a key in <data-dir>/pki/encryption.yaml
    #[arg(long, conflicts_with = "encryption_provider_config")]
    #[setting(scope = EachNode, topic = Admission, ignored_in_tests, no_export_flag)]
    #[setting(effect = Lasting)]
    pub encrypt_secrets: bool,
    #[arg(skip)]
    pub host: Host,
    /// The form in which the process records all this.
    #[arg(skip)]
    pub record: Record,
}

impl OfRole for Settings {
    const ROLE: Role = Role::Up;
}

fn quota(text: &str) -> Result<i64, &'static str> {
    let size = || i64::try_from(base::memory::parse_size(text)?).ok();
    text.parse()
        .ok()
        .or_else(size)
        .ok_or("a whole number of bytes, a size such as 8GiB, or -1 is expected")
}

/// Settings by which a server differs from `coracle up`, which has the default.
#[derive(Clone, Debug, Default)]
pub struct Host {
    /// Name of the node, as the data directory keeps it.
    pub name: String,
    pub is_server: bool,
    pub vip: Option<IpAddr>,
    pub api_names: Vec<String>,
    /// The node's pod range if there are other servers; the first chooses its own.
    pub ranges: Option<AssignedRanges>,
    pub dns_replicas: Option<dns::addon::Replicas>,
    pub kubeconfig: crate::of_server::KubeconfigOutput,
    pub backups: crate::of_server::BackupSchedule,
    /// The backend for flannel's ConfigMap, if a flag chooses it.
    pub flannel_backend: Option<&'static str>,
}

impl Settings {
    /// Those of `coracle up`, checked, and with `--hardened` applied.
    pub fn of(record: &Record) -> anyhow::Result<Self> {
        let mut settings = Self { record: record.clone(), ..record.settings()? };
        settings.harden()?;
        settings.check()?;
        Ok(settings)
    }

    /// True if the flags rule out real containers.
    pub fn is_simulated(&self) -> bool {
        match self.containers.kind(self.runtime) {
            RuntimeKind::Hollow | RuntimeKind::None => true,
            RuntimeKind::Auto | RuntimeKind::Containers | RuntimeKind::Cri => false,
        }
    }

    /// True unless the flags rule out further nodes beside one with real containers.
    pub fn can_have_further_nodes(&self) -> bool {
        !self.host.is_server && !network::isolation::is_inside() && self.has_built_in_pods()
    }

    fn has_built_in_pods(&self) -> bool {
        let is_cri = self.containers.kind(self.runtime) == RuntimeKind::Cri;
        self.is_isolated() || !is_cri && self.network.cni().is_none()
    }

    /// True if another network also serves Services. It routes the nodes' addresses, but not that of the pods' bridge.
    #[cfg(feature = "node")]
    pub fn has_dns_at_node(&self) -> bool {
        self.services.no_proxy && self.network.cni().is_some() && network::nat::is_dns_moved()
    }

    /// The endpoint of `kube-dns` for a node with these addresses.
    #[cfg(feature = "node")]
    pub fn dns_endpoint(&self, node: IpAddr, bridge: std::net::Ipv4Addr) -> std::net::Ipv4Addr {
        match node {
            IpAddr::V4(own) if self.has_dns_at_node() && !own.is_loopback() => own,
            IpAddr::V4(_) | IpAddr::V6(_) => bridge,
        }
    }

    /// Address at which other hosts reach this one.
    pub fn node_address(&self) -> IpAddr {
        self.advertise_address
            .unwrap_or_else(|| local::address::advertised_address(self.bind_address()))
    }

    /// Adds what the host and the data directory decide at each start.
    pub fn follow_host(&mut self, data_dir: &std::path::Path) -> anyhow::Result<()> {
        self.harden_in(data_dir)?;
        self.network.follow_watched_directory();
        self.tls_san.extend(crate::moved::Moved::recall(data_dir)?.names);
        if self.advertise_address.is_none()
            && self.bind_address().is_unspecified()
            && !self.is_isolated()
        {
            self.advertise_address = self.network.interface_address()?;
        }
        Ok(())
    }

    /// Refuses combinations of flags that clap cannot detect.
    pub fn check(&self) -> Result<(), Usage> {
        self.api.check()?;
        self.timers.check()?;
        self.parts.check(self.nodes)?;
        self.preload.check(self.containers.kind(self.runtime))?;
        self.containers.check(self.runtime)?;
        self.per_node.check(self.nodes, self.is_isolated())?;
        self.check_isolation()?;
        self.check_nodes()?;
        self.check_lifetimes()?;
        self.parts.controllers.check_ranges(self.service_ranges.get().iter())?;
        let of_own_store = [
            ("--memory", self.memory),
            ("--quota-backend-bytes", self.quota_backend_bytes.is_some()),
            ("--heartbeat-interval", self.record.values.has(key!("heartbeat-interval"))),
            ("--election-timeout", self.record.values.has(key!("election-timeout"))),
            ("--client-port", self.client_port.is_some()),
            ("--peer-port", self.peer_port.is_some()),
        ];
        if let Some((flag, _)) = of_own_store.iter().find(|(_, given)| *given)
            && self.etcd.is_external()
        {
            return Err(Usage(format!(
                "{flag} is for the cluster's own store: leave it out with --etcd-servers"
            )));
        }
        let mut ports = vec![
            ("--secure-port", self.secure_port),
            ("--insecure-port", Some(self.insecure.insecure_port)),
            ("--client-port", self.client_port),
            ("--peer-port", self.peer_port),
            ("--registry-port", self.local_registry.registry_port),
            ("--ingress-http-port", self.services.ingress_http_port.map(u16::from)),
            ("--ingress-https-port", self.services.ingress_https_port.map(u16::from)),
        ];
        for port in self.services.further_ports()? {
            ports.push(("--gateway-port", Some(port.get())));
        }
        for (at, (name, port)) in ports.iter().enumerate() {
            for (other, taken) in &ports[..at] {
                if let Some(port) = port.filter(|port| *port != 0 && Some(*port) == *taken) {
                    return Err(Usage(format!("{name} and {other} are both {port}")));
                }
            }
        }
        Ok(())
    }

    fn check_nodes(&self) -> Result<(), Usage> {
        let (are_several, are_real) = (self.nodes > 1, !self.is_simulated());
        let has_labels = !self.parts.marks.node_label.is_empty() && !self.host.is_server;
        let fault = if self.runtime == RuntimeKind::None && (are_several || has_labels) {
            "--runtime none starts no node, so leave out --nodes and --node-label".to_owned()
        } else if are_real && self.nodes > MAX_NODES {
            format!(
                "--nodes {}: one host runs at most {MAX_NODES} nodes with containers; --runtime hollow \
                 simulates more",
                self.nodes
            )
        } else if are_real && are_several && !self.has_built_in_pods() {
            "several real nodes need --runtime containers without --cni-conf-dir; --runtime hollow \
             simulates them"
                .to_owned()
        } else if are_real
            && self.nodes > self.isolation.control_planes
            && self.api.access.refuses_bootstrap_tokens()
        {
            format!(
                "--nodes {}: further nodes join by bootstrap tokens, so leave out --enable-bootstrap-token-auth=false",
                self.nodes
            )
        } else if !are_real && self.per_node.need_containers() {
            "--publish and --mount need --runtime containers".to_owned()
        } else if !self.per_node.machine_ports.is_empty()
            && (!are_real || !self.has_built_in_pods())
        {
            "--machine-ports needs --runtime containers without --cni-conf-dir".to_owned()
        } else if !self.per_node.publish.is_empty() && !self.has_built_in_pods() {
            "--publish needs --runtime containers without --cni-conf-dir".to_owned()
        } else {
            return Ok(());
        };
        Err(Usage(fault))
    }

    pub fn local_volumes(&self, data_dir: &Path) -> Option<LocalVolumes> {
        let is_on = !self.parts.no_local_volumes && !self.parts.no_controller_manager;
        is_on.then(|| LocalVolumes {
            node: self.host.name.clone(),
            has_node: self.runtime != RuntimeKind::None,
            serves_local_path: self.local_path_class,
            substitutes_local_path: network::isolation::is_inside(),
            local_path_dir: self.local_path_dir.as_deref().map(Path::to_owned),
            directory: match network::isolation::is_inside() {
                true => local::isolated::VOLUMES.into(),
                false => data_dir.join("volumes"),
            },
        })
    }

    fn check_lifetimes(&self) -> Result<(), Usage> {
        let bounds = [
            ("--cert-lifetime", self.cert_lifetime, SHORTEST_LIFETIME, LONGEST_LIFETIME),
            (
                "--ca-lifetime",
                self.ca_lifetime,
                self.cert_lifetime * LIFETIME_RATIO,
                LONGEST_LIFETIME,
            ),
        ];
        for (name, lifetime, shortest, longest) in bounds {
            if lifetime > longest {
                return Err(Usage(format!("{name} is longer than a hundred years")));
            }
            if lifetime < shortest {
                let least = shortest.as_secs();
                let reason = if name == "--ca-lifetime" {
                    "six times --cert-lifetime, so that it can be replaced in time"
                } else {
                    "so that it can be reloaded before it expires"
                };
                return Err(Usage(format!("{name} has to be at least {least}s, {reason}")));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn refusal(arguments: &[&str]) -> Option<String> {
        let checked = crate::flags::parse(arguments)
            .and_then(|options: Settings| options.check().map_err(|usage| usage.0));
        checked.err()
    }

    #[test]
    fn contradictions_name_their_flags() {
        assert_eq!(refusal(&[]), None);
        assert_eq!(refusal(&["--quota-backend-bytes", "-1"]), None);
        assert_eq!(refusal(&["--quota-backend-bytes", "8GiB", "--memory-budget", "8Mi"]), None);
        assert_eq!(refusal(&["--cert-lifetime", "9s", "--ca-lifetime", "54s"]), None);
        assert_eq!(refusal(&["--nodes", "3", "--runtime", "hollow"]), None);
        assert_eq!(refusal(&["--nodes", "32", "--runtime", "containers"]), None);
        assert_eq!(refusal(&["--secure-port", "0", "--client-port", "0"]), None);
        let no_tokens = "--enable-bootstrap-token-auth=false";
        assert_eq!(refusal(&[no_tokens]), None);
        assert_eq!(refusal(&[no_tokens, "--nodes", "3", "--runtime", "hollow"]), None);
        for (arguments, flag) in [
            (&["--nodes", "33"][..], "at most 32"),
            (&["--nodes", "2", "--runtime", "containers", "--cni-conf-dir"], "--cni-conf-dir"),
            (&["--nodes", "2", no_tokens], "join by bootstrap tokens"),
            (&["--runtime", "hollow", "--publish", "8080:80"], "--runtime containers"),
            (&["--runtime", "none", "--node-label", "a=b"], "--node-label"),
            (&["--cluster-cidr", "10.1.0.0/25"], "each node gets a /24"),
            (&["--cluster-cidr", "10.0.0.0/8"], "overlaps"),
            (&["--heartbeat-interval", "500"], "at least 2500"),
            (&["--nodes", "0"], "--nodes"),
            (&["--quota-backend-bytes", "1.5G"], "a size such as 8GiB"),
            (&["--memory-budget", "64"], "write 8MiB or more"),
            (&["--runtime", "docker"], "docker"),
            (&["--key-algorithm", "RSA-1024"], "RSA-2048"),
            (&["--client-port", "6443", "--secure-port", "6443"], "--secure-port"),
            (&["--ephemeral", "--data-dir", "/tmp/x"], "--data-dir"),
            (&["--cluster-signing-duration", "soon"], "--cluster-signing-duration"),
            (&["--ephemeral", "--memory"], "--memory"),
            (&["--etcd-servers", "http://a:1", "--memory"], "--memory"),
            (&["--etcd-servers", "http://a:1", "--client-port", "1"], "--client-port"),
            (&["--etcd-servers", "http://a:1", "--quota-backend-bytes", "1"], "--quota-backend"),
            (&["--insecure-port", "7", "--secure-port", "7"], "--insecure-port"),
            (&["--cert-lifetime", "2s"], "--cert-lifetime"),
            (&["--cert-lifetime", "9s", "--ca-lifetime", "53s"], "--ca-lifetime"),
            (&["--ca-lifetime", "1000000h"], "--ca-lifetime"),
        ] {
            let message = refusal(arguments).unwrap_or_default();
            assert!(message.contains(flag), "{arguments:?}: {message:?}");
        }
    }
}
