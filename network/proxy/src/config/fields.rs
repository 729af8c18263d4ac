//! The fields that take effect, each with its flag.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use ipnet::IpNet;

use super::Config;

/// The error says what to write instead.
type Parsed<T> = Result<T, &'static str>;
type Setter = fn(&mut Config, &str) -> Parsed<()>;

const MAX_DURATION: Duration = Duration::from_secs(365 * 24 * 3600);

pub struct Field {
    /// In KubeProxyConfiguration; `*` stands for the section of the mode.
    pub path: &'static str,
    /// The flag and its aliases.
    pub flags: &'static [&'static str],
    /// Placeholder in the help.
    pub value: &'static str,
    pub help: &'static str,
    /// Takes a list with commas.
    pub set: Setter,
}

impl Field {
    const fn new(path: &'static str, flags: &'static [&'static str], value: &'static str) -> Self {
        Self { path, flags, value, help: "", set: |_, _| Ok(()) }
    }

    const fn help(self, help: &'static str) -> Self {
        Self { help, ..self }
    }

    const fn sets(self, set: Setter) -> Self {
        Self { set, ..self }
    }
}

pub const FIELDS: &[Field] = &[
    Field::new("mode", &["proxy-mode"], "MODE")
        .help("nftables (the default), iptables, ipvs or userspace")
        .sets(|config, text| text.parse().map(|mode| config.mode = mode)),
    Field::new("clientConnection.kubeconfig", &["kubeconfig"], "FILE")
        .help("Kubeconfig of a user with the role system:node-proxier")
        .sets(|config, text| put(&mut config.kubeconfig, Some(text.into()))),
    Field::new("hostnameOverride", &["hostname-override"], "NAME")
        .help("Name of this node [default: the host's name]")
        .sets(|config, text| put(&mut config.node_name, Some(text.trim().to_lowercase()))),
    Field::new("healthzBindAddress", &["healthz-bind-address"], "IP:PORT")
        .help("Address of /healthz and /livez, empty for none [default: 0.0.0.0:10256]")
        .sets(|config, text| put(&mut config.healthz, address(text, 10256)?)),
    Field::new("metricsBindAddress", &["metrics-bind-address"], "IP:PORT")
        .help("Address of /metrics and /proxyMode, empty for none [default: 127.0.0.1:10249]")
        .sets(|config, text| put(&mut config.metrics, address(text, 10249)?)),
    Field::new("clusterCIDR", &["cluster-cidr"], "CIDRS")
        .help("Range of pods, one for each family; other clients of cluster IPs are masqueraded")
        .sets(|config, text| put(&mut config.cluster_ranges, ranges(text)?)),
    Field::new("detectLocalMode", &["detect-local-mode"], "MODE")
        .help("Source of the pods' range: ClusterCIDR or NodeCIDR")
        .sets(|config, text| match text {
            "ClusterCIDR" | "NodeCIDR" => put(&mut config.detects_by_node, text == "NodeCIDR"),
            _ => Err("use ClusterCIDR or NodeCIDR"),
        }),
    Field::new("nodePortAddresses", &["nodeport-addresses"], "CIDRS")
        .help("Ranges of the addresses that have node ports, or `primary` [default: all]")
        .sets(|config, text| match text {
            "primary" => put(&mut config.node_ports_on_primary, true),
            _ => put(&mut config.node_port_ranges, ranges(text)?),
        }),
    Field::new("iptables.localhostNodePorts", &["iptables-localhost-nodeports"], "BOOL")
        .help("Serve node ports on loopback, in any mode [default: true]")
        .sets(|config, text| put(&mut config.localhost_node_ports, boolean(text)?)),
    Field::new("*.masqueradeAll", &["masquerade-all"], "BOOL")
        .help("Masquerade all clients of cluster IPs")
        .sets(|config, text| put(&mut config.masquerade_all, boolean(text)?)),
    Field::new("*.masqueradeBit", &["iptables-masquerade-bit"], "N")
        .help("Bit of the packet mark that asks for masquerading [default: 14]")
        .sets(|config, text| match text.parse() {
            Ok(bit @ 0..32) => put(&mut config.masquerade_bit, bit),
            _ => Err("use 0 to 31"),
        }),
    Field::new("*.syncPeriod", &["iptables-sync-period", "ipvs-sync-period"], "DURATION")
        .help("Time between checks that the rules are still there [default: 30s]")
        .sets(|config, text| match duration(text)? {
            Duration::ZERO => Err("use a duration above zero"),
            period => put(&mut config.sync_period, period),
        }),
    Field::new(
        "*.minSyncPeriod",
        &["iptables-min-sync-period", "ipvs-min-sync-period"],
        "DURATION",
    )
    .help("Minimum time between two changes of the rules [default: 0s]")
    .sets(|config, text| put(&mut config.min_sync_period, duration(text)?)),
    Field::new("ipvs.scheduler", &["ipvs-scheduler"], "NAME")
        .help("rr (the default), wrr, lc, wlc, lblc, lblcr, sh, dh, mh, sed or nq")
        .sets(|config, text| put(&mut config.ipvs.scheduler, Some(scheduler(text)?))),
    Field::new("ipvs.strictARP", &["ipvs-strict-arp"], "BOOL")
        .help("Do not answer ARP for the addresses of Services")
        .sets(|config, text| put(&mut config.ipvs.strict_arp, boolean(text)?)),
    Field::new("ipvs.excludeCIDRs", &["ipvs-exclude-cidrs"], "CIDRS")
        .help("Ranges of virtual servers that are another program's")
        .sets(|config, text| put(&mut config.ipvs.excluded, ranges(text)?)),
    Field::new("ipvs.tcpTimeout", &["ipvs-tcp-timeout"], "DURATION")
        .help("IPVS's timeout for idle TCP connections")
        .sets(|config, text| put(&mut config.ipvs.timeouts[0], seconds(text)?)),
    Field::new("ipvs.tcpFinTimeout", &["ipvs-tcpfin-timeout"], "DURATION")
        .help("IPVS's timeout for TCP connections after FIN")
        .sets(|config, text| put(&mut config.ipvs.timeouts[1], seconds(text)?)),
    Field::new("ipvs.udpTimeout", &["ipvs-udp-timeout"], "DURATION")
        .help("IPVS's timeout for UDP flows")
        .sets(|config, text| put(&mut config.ipvs.timeouts[2], seconds(text)?)),
    Field::new("conntrack.maxPerCore", &["conntrack-max-per-core"], "N")
        .help("Tracked connections per CPU core [default: 0, the host's limit stays]")
        .sets(|config, text| put(&mut config.conntrack_per_core, number(text)?)),
    Field::new("conntrack.min", &["conntrack-min"], "N")
        .help("Minimum limit that --conntrack-max-per-core sets [default: 131072]")
        .sets(|config, text| put(&mut config.conntrack_min, number(text)?)),
    Field::new(
        "conntrack.tcpEstablishedTimeout",
        &["conntrack-tcp-timeout-established"],
        "DURATION",
    )
    .help("Conntrack's timeout for idle TCP connections")
    .sets(|config, text| {
        sysctl(config, "netfilter/nf_conntrack_tcp_timeout_established", seconds(text)?)
    }),
    Field::new("conntrack.tcpCloseWaitTimeout", &["conntrack-tcp-timeout-close-wait"], "DURATION")
        .help("Conntrack's timeout for half-closed TCP connections")
        .sets(|config, text| {
            sysctl(config, "netfilter/nf_conntrack_tcp_timeout_close_wait", seconds(text)?)
        }),
    Field::new("conntrack.udpTimeout", &["conntrack-udp-timeout"], "DURATION")
        .help("Conntrack's timeout for unanswered UDP flows")
        .sets(|config, text| sysctl(config, "netfilter/nf_conntrack_udp_timeout", seconds(text)?)),
    Field::new("conntrack.udpStreamTimeout", &["conntrack-udp-timeout-stream"], "DURATION")
        .help("Conntrack's timeout for answered UDP flows")
        .sets(|config, text| {
            sysctl(config, "netfilter/nf_conntrack_udp_timeout_stream", seconds(text)?)
        }),
    Field::new("conntrack.tcpBeLiberal", &["conntrack-tcp-be-liberal"], "BOOL")
        .help("Track TCP packets outside the window too")
        .sets(|config, text| {
            sysctl(config, "netfilter/nf_conntrack_tcp_be_liberal", boolean(text)?.into())
        }),
];

fn put<T>(field: &mut T, value: T) -> Parsed<()> {
    *field = value;
    Ok(())
}

fn sysctl(config: &mut Config, name: &'static str, value: u32) -> Parsed<()> {
    put(config.conntrack.entry(name).or_default(), value)
}

fn boolean(text: &str) -> Parsed<bool> {
    text.parse().map_err(|_| "use true or false")
}

fn number(text: &str) -> Parsed<u32> {
    text.parse().map_err(|_| "use a whole number that is not negative")
}

fn duration(text: &str) -> Parsed<Duration> {
    let duration = base::duration::parse(text).ok();
    duration.filter(|one| *one <= MAX_DURATION).ok_or("use a duration such as 30s, up to a year")
}

fn seconds(text: &str) -> Parsed<u32> {
    Ok(duration(text)?.as_secs() as u32)
}

fn ranges(text: &str) -> Parsed<Vec<IpNet>> {
    let range = |one: &str| one.trim().parse().map_err(|_| "use ranges such as 10.244.0.0/16");
    text.split_terminator(',').map(range).collect()
}

fn address(text: &str, default_port: u16) -> Parsed<Option<SocketAddr>> {
    match text.parse::<IpAddr>() {
        Ok(ip) => Ok(Some((ip, default_port).into())),
        Err(_) if text.is_empty() => Ok(None),
        Err(_) => text.parse().map(Some).map_err(|_| "use an IP address with or without a port"),
    }
}

fn scheduler(text: &str) -> Parsed<&'static str> {
    let known = ["rr", "wrr", "lc", "wlc", "lblc", "lblcr", "sh", "dh", "mh", "sed", "nq"];
    let found = known.into_iter().find(|name| *name == text);
    found.ok_or("use rr, wrr, lc, wlc, lblc, lblcr, sh, dh, mh, sed or nq")
}
