//! The fields that take effect, each with its flag.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use ipnet::IpNet;

use super::Config;

/// The error says what to write instead.
type Parsed<T> = Result<T, &'static str>;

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
    pub set: fn(&mut Config, &str) -> Parsed<()>,
}

pub const FIELDS: &[Field] = &[
    Field {
        path: "mode",
        flags: &["proxy-mode"],
        value: "MODE",
        help: "nftables (the default), iptables, ipvs or userspace",
        set: |config, text| text.parse().map(|mode| config.mode = mode),
    },
    Field {
        path: "clientConnection.kubeconfig",
        flags: &["kubeconfig"],
        value: "FILE",
        help: "Kubeconfig of a user with the role system:node-proxier",
        set: |config, text| put(&mut config.kubeconfig, Some(text.into())),
    },
    Field {
        path: "hostnameOverride",
        flags: &["hostname-override"],
        value: "NAME",
        help: "Name of this node [default: the host's name]",
        set: |config, text| put(&mut config.node_name, Some(text.trim().to_lowercase())),
    },
    Field {
        path: "healthzBindAddress",
        flags: &["healthz-bind-address"],
        value: "IP:PORT",
        help: "Address of /healthz and /livez, empty for none [default: 0.0.0.0:10256]",
        set: |config, text| put(&mut config.healthz, address(text, 10256)?),
    },
    Field {
        path: "metricsBindAddress",
        flags: &["metrics-bind-address"],
        value: "IP:PORT",
        help: "Address of /metrics and /proxyMode, empty for none [default: 127.0.0.1:10249]",
        set: |config, text| put(&mut config.metrics, address(text, 10249)?),
    },
    Field {
        path: "clusterCIDR",
        flags: &["cluster-cidr"],
        value: "CIDRS",
        help: "Range of pods, one for each family; other clients of cluster IPs are masqueraded",
        set: |config, text| put(&mut config.cluster_ranges, ranges(text)?),
    },
    Field {
        path: "detectLocalMode",
        flags: &["detect-local-mode"],
        value: "MODE",
        help: "Source of the pods' range: ClusterCIDR or NodeCIDR",
        set: |config, text| match text {
            "ClusterCIDR" | "NodeCIDR" => put(&mut config.detects_by_node, text == "NodeCIDR"),
            _ => Err("use ClusterCIDR or NodeCIDR"),
        },
    },
    Field {
        path: "nodePortAddresses",
        flags: &["nodeport-addresses"],
        value: "CIDRS",
        help: "Ranges of the addresses that have node ports, or `primary` [default: all]",
        set: |config, text| match text {
            "primary" => put(&mut config.node_ports_on_primary, true),
            _ => put(&mut config.node_port_ranges, ranges(text)?),
        },
    },
    Field {
        path: "iptables.localhostNodePorts",
        flags: &["iptables-localhost-nodeports"],
        value: "BOOL",
        help: "Serve node ports on loopback, in any mode [default: true]",
        set: |config, text| put(&mut config.localhost_node_ports, boolean(text)?),
    },
    Field {
        path: "*.masqueradeAll",
        flags: &["masquerade-all"],
        value: "BOOL",
        help: "Masquerade all clients of cluster IPs",
        set: |config, text| put(&mut config.masquerade_all, boolean(text)?),
    },
    Field {
        path: "*.masqueradeBit",
        flags: &["iptables-masquerade-bit"],
        value: "N",
        help: "Bit of the packet mark that asks for masquerading [default: 14]",
        set: |config, text| match text.parse() {
            Ok(bit @ 0..32) => put(&mut config.masquerade_bit, bit),
            _ => Err("use 0 to 31"),
        },
    },
    Field {
        path: "*.syncPeriod",
        flags: &["iptables-sync-period", "ipvs-sync-period"],
        value: "DURATION",
        help: "Time between checks that the rules are still there [default: 30s]",
        set: |config, text| match duration(text)? {
            Duration::ZERO => Err("use a duration above zero"),
            period => put(&mut config.sync_period, period),
        },
    },
    Field {
        path: "*.minSyncPeriod",
        flags: &["iptables-min-sync-period", "ipvs-min-sync-period"],
        value: "DURATION",
        help: "Least time between two changes of the rules [default: 0s]",
        set: |config, text| put(&mut config.min_sync_period, duration(text)?),
    },
    Field {
        path: "ipvs.scheduler",
        flags: &["ipvs-scheduler"],
        value: "NAME",
        help: "rr (the default), wrr, lc, wlc, lblc, lblcr, sh, dh, mh, sed or nq",
        set: |config, text| put(&mut config.ipvs.scheduler, Some(scheduler(text)?)),
    },
    Field {
        path: "ipvs.strictARP",
        flags: &["ipvs-strict-arp"],
        value: "BOOL",
        help: "Do not answer ARP for the addresses of Services",
        set: |config, text| put(&mut config.ipvs.strict_arp, boolean(text)?),
    },
    Field {
        path: "ipvs.excludeCIDRs",
        flags: &["ipvs-exclude-cidrs"],
        value: "CIDRS",
        help: "Ranges of virtual servers that are another program's",
        set: |config, text| put(&mut config.ipvs.excluded, ranges(text)?),
    },
    Field {
        path: "ipvs.tcpTimeout",
        flags: &["ipvs-tcp-timeout"],
        value: "DURATION",
        help: "IPVS's timeout for idle TCP connections",
        set: |config, text| put(&mut config.ipvs.timeouts[0], seconds(text)?),
    },
    Field {
        path: "ipvs.tcpFinTimeout",
        flags: &["ipvs-tcpfin-timeout"],
        value: "DURATION",
        help: "IPVS's timeout for TCP connections after FIN",
        set: |config, text| put(&mut config.ipvs.timeouts[1], seconds(text)?),
    },
    Field {
        path: "ipvs.udpTimeout",
        flags: &["ipvs-udp-timeout"],
        value: "DURATION",
        help: "IPVS's timeout for UDP flows",
        set: |config, text| put(&mut config.ipvs.timeouts[2], seconds(text)?),
    },
    Field {
        path: "conntrack.maxPerCore",
        flags: &["conntrack-max-per-core"],
        value: "N",
        help: "Tracked connections for each processor [default: 0, the host's limit stays]",
        set: |config, text| put(&mut config.conntrack_per_core, number(text)?),
    },
    Field {
        path: "conntrack.min",
        flags: &["conntrack-min"],
        value: "N",
        help: "Least limit that --conntrack-max-per-core sets [default: 131072]",
        set: |config, text| put(&mut config.conntrack_min, number(text)?),
    },
    Field {
        path: "conntrack.tcpEstablishedTimeout",
        flags: &["conntrack-tcp-timeout-established"],
        value: "DURATION",
        help: "Conntrack's timeout for idle TCP connections",
        set: |config, text| {
            sysctl(config, "netfilter/nf_conntrack_tcp_timeout_established", seconds(text)?)
        },
    },
    Field {
        path: "conntrack.tcpCloseWaitTimeout",
        flags: &["conntrack-tcp-timeout-close-wait"],
        value: "DURATION",
        help: "Conntrack's timeout for half-closed TCP connections",
        set: |config, text| {
            sysctl(config, "netfilter/nf_conntrack_tcp_timeout_close_wait", seconds(text)?)
        },
    },
    Field {
        path: "conntrack.udpTimeout",
        flags: &["conntrack-udp-timeout"],
        value: "DURATION",
        help: "Conntrack's timeout for unanswered UDP flows",
        set: |config, text| sysctl(config, "netfilter/nf_conntrack_udp_timeout", seconds(text)?),
    },
    Field {
        path: "conntrack.udpStreamTimeout",
        flags: &["conntrack-udp-timeout-stream"],
        value: "DURATION",
        help: "Conntrack's timeout for answered UDP flows",
        set: |config, text| {
            sysctl(config, "netfilter/nf_conntrack_udp_timeout_stream", seconds(text)?)
        },
    },
    Field {
        path: "conntrack.tcpBeLiberal",
        flags: &["conntrack-tcp-be-liberal"],
        value: "BOOL",
        help: "Track TCP packets outside the window too",
        set: |config, text| {
            sysctl(config, "netfilter/nf_conntrack_tcp_be_liberal", boolean(text)?.into())
        },
    },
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
