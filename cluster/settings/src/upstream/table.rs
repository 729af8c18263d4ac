//! The verdict on each flag of upstream's programs that is no option here.
//!
//! A word is `NAME=VALUE`, a name, or a prefix that ends in a dash. A word with a value wins, and otherwise the first
//! row. A flag at upstream's default passes silently, unless a word has that value. A flag that would make a cluster
//! stricter must be `Refused`, and so is one without a row.

use super::list::Part::{self, ApiServer, Controllers, Kubelet, Proxy, Scheduler, Store};
use super::verdict::Verdict::{self, Agreed, Dispensable, Noted, Refused, Tuning};

pub(super) type Row = (&'static [Part], &'static str, Verdict);

const ALL: &[Part] = &[Kubelet, ApiServer, Controllers, Scheduler, Proxy, Store];
const SERVERS: &[Part] = &[ApiServer, Controllers, Scheduler];
const COMPONENTS: &[Part] = &[Controllers, Scheduler];

const NO_CLEAN_UP: &str = "unused tokens in Secrets are never removed";

/// The flags in `flags.txt`.
#[rustfmt::skip]
pub(super) const LISTED: &[Row] = &[
    (ALL, "contention-profiling=false kube-api-content-type=application/json profiling=false", Agreed),
    (ALL, "allow-metric-labels allow-metric-labels-manifest contention-profiling disabled-metrics kube-api- \
        log-flush-frequency log-json- log-text- oom-score-adj profiling show-hidden-metrics-for-version vmodule", Tuning),
    (ALL, "master", Refused("the server is named in --kubeconfig")),
    (ALL, "init-only runonce write-config-to", Refused("the program runs until it is stopped")),

    (SERVERS, "http2-max-streams-per-connection permit-address-sharing", Tuning),
    (SERVERS, "permit-port-sharing", Dispensable("no other process can share the port")),
    (SERVERS, "emulation-forward-compatible min-compatibility-version runtime-config-emulation-forward-compatible",
        Dispensable("features follow the API server's --kubernetes-version")),
    (SERVERS, "disable-http2-serving", Refused("HTTP/2 is always served")),
    (SERVERS, "tls-curve-preferences", Refused("the groups of the key exchange cannot be chosen")),
    (SERVERS, "tls-sni-cert-key", Refused("there is one serving certificate")),

    (&[ApiServer], "enable-aggregator-routing=true kubelet-preferred-address-types=InternalIP,ExternalIP,Hostname \
        service-account-extend-token-expiration=false storage-backend=etcd3 storage-media-type=application/json", Agreed),
    (&[ApiServer], "audit-log-batch- audit-log-compress audit-log-mode=batch audit-log-truncate-max- audit-webhook-batch- \
        audit-webhook-initial-backoff audit-webhook-truncate-max- coordinated-leadership- debug-socket-path \
        delete-collection-workers enable-aggregator-routing etcd-count-metric-poll-period etcd-db-metric-poll-interval \
        etcd-healthcheck-timeout etcd-readycheck-timeout goaway-chance kubelet-timeout lease-reuse-duration-seconds \
        livez-grace-period max-connection-bytes-per-sec peer-advertise- service-account-extend-token-expiration shutdown- \
        storage-initialization-timeout storage-media-type watch-cache watch-cache-sizes", Tuning),
    (&[ApiServer], "event-ttl", Noted("events are kept for an hour")),
    (&[ApiServer], "kubelet-preferred-address-types",
        Noted("a kubelet is called at its InternalIP, ExternalIP or Hostname, or through its agent's tunnel")),
    (&[ApiServer], "aggregator-reject-forwarding-redirect service-account-lookup", Dispensable("the check stays on")),
    (&[ApiServer], "audit-log-format audit-log-truncate-enabled audit-webhook-mode=blocking audit-webhook-truncate-enabled",
        Dispensable("audit events are whole and in JSON, and a webhook gets them in batches")),
    (&[ApiServer], "cors-allowed-origins", Dispensable("browsers get no headers of CORS")),
    (&[ApiServer], "enable-logs-handler", Dispensable("the host's logs are not served")),
    (&[ApiServer], "endpoint-reconciler-type", Dispensable("servers keep their endpoints by leases")),
    (&[ApiServer], "etcd-servers-overrides", Dispensable("all objects are in one store")),
    (&[ApiServer], "external-hostname", Dispensable("--service-account-jwks-uri names the address of the keys")),
    (&[ApiServer], "kubernetes-service-node-port", Dispensable("the Service kubernetes has no node port")),
    (&[ApiServer], "tracing-config-file", Dispensable("there are no traces")),
    (&[ApiServer], "admission-control", Refused("--enable-admission-plugins has replaced it")),
    (&[ApiServer], "audit-log-mode audit-webhook-mode", Refused("no request fails for an audit event that is lost")),
    (&[ApiServer], "audit-log-version audit-webhook-version", Refused("audit events are of audit.k8s.io/v1")),
    (&[ApiServer], "authorization-policy-file", Refused("there is no ABAC, but RBAC")),
    (&[ApiServer], "egress-selector-config-file peer-ca-file", Refused("the server calls out through no proxy or peer")),
    (&[ApiServer], "service-account-signing-endpoint", Refused("tokens are signed with a key in a file")),
    (&[ApiServer], "storage-backend", Refused("the store is etcd3")),
    (&[ApiServer], "strict-transport-security-directives", Refused("browsers get no header of HSTS")),
    (&[ApiServer, Controllers], "enable-garbage-collector", Refused("--controllers turns the collector off")),

    (COMPONENTS, "tls-min-version=VersionTLS12", Agreed),
    (&[Kubelet, Controllers, Scheduler], "authentication-token-webhook-cache-ttl authentication-tolerate-lookup-failure \
        authorization-webhook-cache- pod-max-in-unschedulable-pods-duration", Tuning),
    (COMPONENTS, "cert-dir", Dispensable("the certificate is generated in memory")),
    (COMPONENTS, "emulated-version", Dispensable("features follow the API server's --kubernetes-version")),
    (COMPONENTS, "leader-elect-resource-lock", Dispensable("the lock is always a Lease")),
    (COMPONENTS, "tls-cipher-suites tls-min-version", Refused("the port takes TLS 1.2 and 1.3 with all safe suites")),

    (&[Controllers], "cloud-provider=external configure-cloud-routes=false node-cidr-mask-size=0 \
        node-cidr-mask-size-ipv4=0 node-cidr-mask-size-ipv6=64", Agreed),
    (&[Controllers], "attach-detach-reconcile-sync-period cloud-config concurrent- configure-cloud-routes \
        controller-shutdown-timeout controller-start-interval disable-attach-detach-reconcile-sync \
        endpoint-updates-batch-period endpointslice-updates-batch-period external-cloud-volume-plugin \
        flex-volume-plugin-dir horizontal-pod-autoscaler-cpu-initialization-period \
        horizontal-pod-autoscaler-initial-readiness-delay large-cluster-size-threshold max-endpoints-per-slice \
        min-resync-period mirroring- namespace-sync-period node-eviction-rate node-monitor-period \
        node-startup-grace-period pv-recycler- pvclaimbinder-sync-period resource-quota-sync-period \
        route-reconciliation-period secondary-node-eviction-rate unhealthy-zone-threshold", Tuning),
    (&[Controllers], "horizontal-pod-autoscaler-downscale-stabilization horizontal-pod-autoscaler-tolerance",
        Noted("each autoscaler sets it in spec.behavior")),
    (&[Controllers], "cidr-allocator-type node-cidr-mask-size-ipv6",
        Dispensable("each node gets a range of --cluster-cidr, which for IPv6 is a /64")),
    (&[Controllers], "enable-hostpath-provisioner", Dispensable("only the provisioner of local volumes is built in")),
    (&[Controllers], "enable-leader-migration leader-migration-config", Dispensable("all controllers share one Lease")),
    (&[Controllers], "node-eviction-rate=0", Dispensable("pods always leave a lost node")),
    (&[Controllers], "cloud-provider", Refused("there are no built-in cloud controllers")),
    (&[Controllers], "cluster-signing-kube-apiserver- cluster-signing-kubelet- cluster-signing-legacy-",
        Refused("one CA signs for all signers")),
    (&[Controllers], "disable-force-detach-on-timeout enable-dynamic-provisioning",
        Refused("the controllers of volumes have no such switch")),
    (&[Controllers], "legacy-service-account-token-clean-up-period=8760h", Noted(NO_CLEAN_UP)),
    (&[Controllers], "legacy-service-account-token-clean-up-period", Refused(NO_CLEAN_UP)),

    (&[Proxy], "bind-address bind-address-hard-fail config-sync-period", Tuning),
    (&[Proxy], "detect-local-mode=BridgeInterface detect-local-mode=InterfaceNamePrefix pod-bridge-interface \
        pod-interface-name-prefix", Dispensable("the traffic of pods is known by their range")),

    (&[Kubelet], "anonymous-auth=false authorization-mode=Webhook cgroup-root=/ \
        enforce-node-allocatable= enforce-node-allocatable=none fail-cgroupv1=false hairpin-mode=hairpin-veth \
        make-iptables-util-chains=false read-only-port=0 registry-qps=0 serialize-image-pulls=false",
        Agreed),
    (&[Kubelet], "cgroups-per-qos cpu-manager-reconcile-period fail-cgroupv1 file-check-frequency hairpin-mode \
        housekeeping-interval http-check-frequency kernel-memcg-notification kube-reserved-cgroup kubelet-cgroups \
        make-iptables-util-chains manifest-url-header max-open-files maximum-dead-containers \
        maximum-dead-containers-per-container minimum-container-ttl-duration node-status-max-images \
        node-status-update-frequency registry-burst registry-qps runtime-cgroups runtime-request-timeout \
        serialize-image-pulls sync-frequency system-cgroups system-reserved-cgroup topology-manager-policy-options \
        topology-manager-scope volume-plugin-dir volume-stats-agg-period", Tuning),
    (&[Kubelet], "anonymous-auth=true authorization-mode=AlwaysAllow read-only-port=10255 read-only-port",
        Dispensable("the kubelet authenticates and authorizes every request")),
    (&[Kubelet], "cgroup-root", Dispensable("the place of pods' cgroups cannot be chosen")),
    (&[Kubelet], "cpu-cfs-quota cpu-cfs-quota-period experimental-allocatable-ignore-eviction \
        local-storage-capacity-isolation", Dispensable("the limits of pods are enforced in one way")),
    (&[Kubelet], "cpu-manager-policy cpu-manager-policy-options", Dispensable("pods get no CPUs of their own")),
    (&[Kubelet], "enable-controller-attach-detach", Dispensable("the controller manager attaches volumes")),
    (&[Kubelet], "enforce-node-allocatable", Dispensable("no limits are set on the cgroups of the host's daemons")),
    (&[Kubelet], "exit-on-lock-contention lock-file", Dispensable("there is no lock file")),
    (&[Kubelet], "experimental-mounter-path", Dispensable("the kubelet mounts volumes itself")),
    (&[Kubelet], "manifest-url", Dispensable("static pods come only from pod-manifest-path")),
    (&[Kubelet], "memory-manager-policy reserved-memory topology-manager-policy",
        Dispensable("resources are not aligned to NUMA nodes")),
    (&[Kubelet], "pods-per-core", Dispensable("max-pods is the only limit")),
    (&[Kubelet], "qos-reserved", Dispensable("requests of memory are not protected from reclaim")),
    (&[Kubelet], "register-node", Dispensable("the node registers itself")),
    (&[Kubelet], "reserved-cpus", Dispensable("CPUs are reserved by amount, with system-reserved")),
    (&[Kubelet], "anonymous-auth authorization-mode", Refused("the kubelet authenticates and authorizes every request")),
    (&[Kubelet], "config-dir", Refused("drop-in files are not read, so their settings belong in --config")),
    (&[Kubelet], "eviction-hard=", Refused("an empty list does not turn eviction off")),
    (&[Kubelet], "enable-debugging-handlers enable-server",
        Refused("logs, exec and port-forward are always served to authorized clients")),
];

/// Flags that upstream hides or has removed, and that units and installers still have.
#[rustfmt::skip]
pub(super) const UNLISTED: &[Row] = &[
    (ALL, "help=false version=false", Agreed),
    (ALL, "add-dir-header alsologtostderr boot-id-file log-backtrace-at log-dir log-file log-file-max-size logtostderr \
        machine-id-file one-output skip-headers skip-log-headers stderrthreshold", Tuning),
    (&[ApiServer], "cloud-provider= cloud-provider=external insecure-bind-address=127.0.0.1", Agreed),
    (&[ApiServer], "apiserver-count cloud-config default-watch-cache-size kubelet-port kubelet-read-only-port \
        target-ram-mb", Tuning),
    (COMPONENTS, "address port", Tuning),
    (&[Controllers], "allow-untagged-cloud=false", Agreed),
    (&[Controllers], "allow-untagged-cloud deployment-controller-sync-period horizontal-pod-autoscaler-downscale-delay \
        horizontal-pod-autoscaler-upscale-delay node-sync-period", Tuning),
    (&[Controllers], "pod-eviction-timeout",
        Noted("pods leave a lost node after --default-unreachable-toleration-seconds")),
    (&[Proxy], "healthz-port=10256 metrics-port=10249", Agreed),
    (&[Proxy], "proxy-port-range udp-timeout", Tuning),
    (&[Proxy], "healthz-port metrics-port", Refused("--healthz-bind-address and --metrics-bind-address have the ports")),
    (&[Kubelet], "container-runtime=remote", Agreed),
    (&[Kubelet], "application-metrics-count-limit cloud-config container-hints containerd containerd-namespace \
        enable-load-reader event-storage- global-housekeeping-interval image-pull-progress-deadline iptables-drop-bit \
        iptables-masquerade-bit keep-terminated-pod-volumes log-cadvisor-usage max-housekeeping-interval network-plugin \
        pod-infra-container-image storage-driver-", Tuning),
];

/// Settings of a program that runs alone, which the parts of one process lack. A field of KubeletConfiguration that has no
/// flag stands under its own name.
#[rustfmt::skip]
pub(super) const WITHIN_CLUSTER: &[Row] = &[
    (ALL, "log-format=text v=0 v=1 v=2", Agreed),
    (ALL, "log-format log-level logging-format v", Tuning),
    (&[Kubelet, ApiServer, Controllers, Scheduler], "cert-dir", Noted("certificates lie in the data directory")),
    (&[Kubelet, Controllers, Scheduler], "port secure-port", Noted("the usual port is taken, or a free one")),
    (COMPONENTS, "secure-port=0", Refused("the port cannot be closed")),
    // Servers always elect a leader, and `up` needs none.
    (COMPONENTS, "authentication-skip-lookup cluster-name leader-elect leader-elect- use-service-account-credentials",
        Tuning),
    (COMPONENTS, "authorization-always-allow-paths", Noted("a scraper of metrics needs credentials")),
    (&[Controllers], "allocate-node-cidrs=true use-service-account-credentials=true", Agreed),
    (&[Controllers], "allocate-node-cidrs=false", Noted("each node gets a range of --cluster-cidr")),
    (&[Proxy], "cleanup=false", Agreed),
    // kubeadm always writes the default port, which need not be free. The process renews its certificates itself.
    (&[Kubelet], "client-ca-file=/etc/kubernetes/pki/ca.crt healthz-port=10248 rotate-certificates=true \
        rotate-server-certificates=true", Agreed),
    (&[Kubelet], "client-ca-file healthz-bind-address root-dir=/var/lib/kubelet rotate-certificates \
        rotate-server-certificates singleProcessOOMKill userNamespaces.idsPerPod", Tuning),
    (&[Kubelet], "address=::", Noted("all components listen at --bind-address")),
    (&[Kubelet], "enableSystemLogQuery", Noted("the journal cannot be queried")),
    (&[Kubelet], "memoryReservationPolicy", Noted("requests of memory are not protected from reclaim")),
    (&[Kubelet], "mergeDefaultEvictionSettings", Noted("evictionHard has to name every threshold")),
    (&[Kubelet], "node-ip=0.0.0.0", Agreed),
    (&[Kubelet], "node-ip=::", Noted("a node's first address is that of IPv4")),
    (&[Kubelet], "pod-cidr", Noted("each node gets a range of --cluster-cidr")),
    (&[Kubelet], "root-dir", Noted("CSI drivers and other add-ons have to use /var/lib/kubelet")),
    (&[Kubelet], "address", Refused("all components listen at --bind-address")),
    (&[Kubelet, Store], "distributed-tracing- enable-distributed-tracing tracing", Noted("there are no traces")),
    (&[Store], "auto-compaction- backend- bootstrap-defrag- compact-hash- compaction- corrupt-check-time \
        enable-grpc-gateway=true enable-log-rotation enable-pprof experimental-bootstrap- experimental-compact- \
        experimental-compaction- experimental-corrupt-check-time experimental-initial-corrupt-check \
        experimental-memory-mlock experimental-snapshot- experimental-warning- experimental-watch- grpc-keepalive- \
        initial-election-tick-advance log- logger max-concurrent-streams max-learners max-request-bytes max-snapshots \
        max-txn-ops max-wals memory-mlock metrics pre-vote raft- snapshot- socket-reuse- unsafe-no-fsync warning- \
        watch-progress-notify-interval", Tuning),
    (&[Store], "data-dir wal-dir", Noted("the store lies in the data directory")),
    (&[Store], "listen-metrics-urls", Noted("the metrics are at port 2381, and --metrics-allow-from admits other hosts")),
];

/// Options that upstream ignores without their partner, which comes last. Those of the audit are judged with its
/// settings, since a cluster may have the partner from its record.
#[rustfmt::skip]
pub(super) const PARTNERS: &[(&[Part], &str, &str)] = &[
    (SERVERS, "requestheader-", "requestheader-client-ca-file"),
    (&[ApiServer], "kubelet-client-certificate", "kubelet-client-key"),
    (&[ApiServer], "kubelet-client-key", "kubelet-client-certificate"),
    (&[ApiServer], "oidc-signing-algs=RS256 oidc-username-claim=sub", "oidc-issuer-url"),
    (&[ApiServer], "proxy-client-cert-file", "proxy-client-key-file"),
    (&[ApiServer], "proxy-client-key-file", "proxy-client-cert-file"),
    (&[Controllers], "cidr-allocator-type cluster-cidr node-cidr-", "allocate-node-cidrs"),
    (&[Controllers], "cluster-signing-cert-file", "cluster-signing-key-file"),
    (&[Controllers], "cluster-signing-key-file", "cluster-signing-cert-file"),
];
