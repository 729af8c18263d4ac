//! The arrangement of the pages that have another program's flags, such as etcd's or kubeadm's.
//!
//! Those flags are no settings, and many come from tables instead of fields. Names are separated by spaces.

use settings::declaration::Topic;

/// The flags that come first, by command.
pub(super) const COMMON: [(&str, &str); 6] = [
    ("controller-manager", "kubeconfig controllers leader-elect"),
    ("scheduler", "kubeconfig config leader-elect"),
    ("proxy", "kubeconfig config proxy-mode cluster-cidr hostname-override cleanup"),
    (
        "init",
        "config control-plane-endpoint apiserver-advertise-address pod-network-cidr service-cidr node-name \
         upload-certs dry-run",
    ),
    (
        "join",
        "token discovery-token-ca-cert-hash control-plane certificate-key node-name config dry-run",
    ),
    ("store", "name data-dir listen-client-urls advertise-client-urls config-file"),
];

/// The topics of the other flags. The first match counts; `*` stands for any ending.
const TOPICS: [(Topic, &str); 10] = [
    (Topic::Runtime, "cri-*"),
    (Topic::Images, "image*"),
    (
        Topic::Network,
        "cluster-cidr node-cidr-* allocate-node-cidrs service-cluster-* service-dns-domain detect-local-mode \
         nodeport-* masquerade-all iptables-* ipvs-* conntrack-*",
    ),
    (Topic::Listeners, "bind-address secure-port healthz-* metrics-* listen-*"),
    (
        Topic::Store,
        "quota-* memory-budget initial-* snapshot-* auto-compaction-* heartbeat-* election-*",
    ),
    (Topic::ControlPlane, "terminated-* node-monitor-* horizontal-* cluster-name"),
    (Topic::Election, "leader-elect*"),
    (
        Topic::Certificates,
        "tls-* cert-* key-* client-ca-file cluster-signing-* root-ca-file peer-* client-cert-* trusted-* cipher-*",
    ),
    (
        Topic::Access,
        "authentication-* authorization-* service-account-* use-service-account-* requestheader-* auth-*",
    ),
    (Topic::Logging, "log-level log-format"),
];

pub fn common_flags(path: &str) -> Vec<&'static str> {
    let rows = COMMON.iter().filter(|(command, _)| *command == path);
    rows.flat_map(|(_, flags)| flags.split_whitespace()).collect()
}

pub fn topic(flag: &str) -> Topic {
    let fits = |pattern: &str| match pattern.strip_suffix('*') {
        Some(beginning) => flag.starts_with(beginning),
        None => flag == pattern,
    };
    let row = TOPICS.iter().find(|(_, patterns)| patterns.split_whitespace().any(fits));
    row.map_or(Topic::Other, |(topic, _)| *topic)
}
