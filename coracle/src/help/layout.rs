//! The order of commands and flags on the pages. Names are separated by spaces.

/// The commands. The first screen has the first [`COMMON_GROUPS`], and `--help-all` all.
pub const GROUPS: [(&str, &str); 8] = [
    ("Everyday", "up down ls rm status logs history undo doctor image"),
    ("Testing", "run test envtest"),
    ("Servers", "server agent token install backup restore upgrade"),
    ("More for clusters", "start node config registry explain bundle clean test-cluster"),
    ("More for servers", "import export uninstall witness salvage certs ctl"),
    ("kubeadm's, kind's and kubeasz's commands", "init join reset kind cluster"),
    ("Single components", "store apiserver controller-manager scheduler kubelet proxy dns network"),
    ("This program", "completion version"),
];
pub const COMMON_GROUPS: usize = 3;

/// The commands whose page has only the common flags, unless `--help-all` asks for it.
pub const ABRIDGED: [&str; 5] = ["up", "server", "agent", "run", "test-cluster"];

/// The flags that come first, by command.
const COMMON: [(&str, &str); 13] = [
    (
        "up",
        "detach cluster config nodes runtime ingress gateway registry publish image apply data-dir ephemeral memory bind-address secure-port \
         client-port peer-port no-etcd-listener",
    ),
    (
        "server",
        "config server token token-file node-name advertise-address tls-san vip witness node-label \
         node-taint data-dir runtime ingress gateway hardened bind-address secure-port",
    ),
    (
        "agent",
        "config server token token-file node-name node-ip node-labels node-taints data-dir runtime hardened",
    ),
    (
        "apiserver",
        "etcd-servers cert-dir bind-address secure-port advertise-address service-cluster-ip-range",
    ),
    (
        "run",
        "config crds apply nodes level rules from clock-start controller-account controller seeds seed keep-going \
         run-timeout report cluster-log",
    ),
    ("test-cluster", "config crds apply nodes level rules from clock-start controller-account"),
    ("controller-manager", "kubeconfig controllers leader-elect"),
    ("scheduler", "kubeconfig config leader-elect"),
    (
        "kubelet",
        "kubeconfig bootstrap-kubeconfig config root-dir hostname-override node-ip runtime",
    ),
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

pub const LOGGING: &str = "Logging";
const OTHER: &str = "Other";

/// The headings of the other flags on long pages. The first match counts; `*` stands for any ending.
pub const HEADINGS: [(&str, &str); 15] = [
    ("kubectl's context", "kubeconfig write-kubeconfig* merge-kubeconfig no-merge-kubeconfig"),
    (
        "Nodes and pods",
        "nodes mount apply manifests helm-charts no-helm-charts local-path-class volumes-dir kubelet-arg kubelet-config kubelet-env-file node-name node-label* node-taint* register-with-taints max-pods pod-max-pids pod-manifest-path \
         event-* streaming-* shutdown-* protect-kernel-defaults pod-logs-dir container-log* \
         enable-system-log-handler no-local-volumes volume-bin-* system-reserved kube-reserved eviction-* fail-swap-on \
         swap-behavior allowed-unsafe-sysctls",
    ),
    (
        "Container runtime",
        "container-runtime-endpoint image-service-endpoint cgroup-driver cri-* oci-runtime seccomp-default",
    ),
    (
        "Images and registries",
        "image* minimum-image-ttl-duration pinned-images private-registry registry* insecure-registry \
         disable-default-registry-endpoint",
    ),
    (
        "Network",
        "cluster-cidr pod-cidr node-cidr-* allocate-node-cidrs cni-* flannel-* node-external-ip subnet-file bgp-* no-firewall-rules \
         no-proxy kube-proxy-arg publish load-balancer-* ingress* gateway* service-cluster-* service-node-* cluster-dns cluster-domain \
         resolv-conf pod-network-cidr service-cidr service-dns-domain detect-local-mode nodeport-* \
         masquerade-all iptables-* ipvs-* conntrack-*",
    ),
    (
        "Listeners",
        "address advertise-address port bind-address secure-port insecure-port client-port peer-port healthz-* metrics-* \
         profiling listen-*",
    ),
    (
        "Store",
        "etcd-* backup-* history* no-etcd-listener quota-* ephemeral memory memory-budget replace initial-* snapshot-* auto-compaction-* \
         heartbeat-* election-*",
    ),
    (
        "API, controllers and scheduler",
        "kube-apiserver-arg kube-controller-manager-arg kube-scheduler-arg \
         no-controller-manager no-scheduler terminated-* request-timeout min-request-timeout max-requests-* \
         max-mutating-* enable-priority-* node-monitor-* horizontal-* cluster-name controller* scheduler-*",
    ),
    ("Leader election", "leader-elect*"),
    (
        "Certificates and TLS",
        "tls-* cert-* ca-* key-* client-ca-file cluster-signing-* root-ca-file rotate-* kubelet-c* \
         proxy-client-* peer-* client-cert-* trusted-* cipher-*",
    ),
    (
        "Authentication and authorization",
        "authentication-* authorization-* oidc-* agent-token* token-auth-file anonymous-auth service-account-* \
         use-service-account-* api-audiences requestheader-* auth-*",
    ),
    (
        "Admission and hardening",
        "enable-admission-* disable-admission-* admission-* hardened encrypt*",
    ),
    ("Audit", "audit-*"),
    (OTHER, ""),
    (LOGGING, "log-level log-format"),
];

/// The place on the first page of the command that `path` begins with. `None` for the program itself.
pub fn rank(path: &str) -> Option<usize> {
    let first = path.split(' ').next()?;
    GROUPS.iter().flat_map(|(_, names)| names.split_whitespace()).position(|name| name == first)
}

pub fn common_flags(path: &str) -> Vec<&'static str> {
    let rows = COMMON.iter().filter(|(command, _)| *command == path);
    rows.flat_map(|(_, flags)| flags.split_whitespace()).collect()
}

pub fn heading(flag: &str) -> &'static str {
    let fits = |pattern: &str| match pattern.strip_suffix('*') {
        Some(beginning) => flag.starts_with(beginning),
        None => flag == pattern,
    };
    let row = HEADINGS.iter().find(|(_, patterns)| patterns.split_whitespace().any(fits));
    row.map_or(OTHER, |(heading, _)| heading)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_tables_name_what_exists() {
        let root = crate::cli::description();
        for name in GROUPS.iter().flat_map(|(_, names)| names.split_whitespace()) {
            assert!(root.find_subcommand(name).is_some(), "{name}");
        }
        for (name, _) in COMMON {
            let command = root.find_subcommand(name).expect(name);
            for flag in common_flags(name) {
                let exists = command.get_arguments().any(|one| one.get_long() == Some(flag));
                assert!(exists, "{name} --{flag}");
            }
        }
    }
}
