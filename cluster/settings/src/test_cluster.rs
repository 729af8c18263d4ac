//! The settings of `coracle run` and `coracle test-cluster`, and the verdict on those of other roles in a shared file.
//!
//! A setting that is neither a field here nor in a list is refused, so a new one cannot be ignored by mistake.

use local::exit::Usage;

use crate::api::ApiSettings;
use crate::cluster::PartOptions;
use crate::cluster::kept_ranges::RangeOption;
use crate::flags::declares;
use crate::manifests::Manifests;
use crate::{OfRole, Record, Role};

/// Settings that mean nothing to hollow pods, on loopback, with a store in memory.
const MOOT: &str = "advertise-address bgp-password-file bind-address ca-lifetime cert-lifetime cgroup-driver \
    client-port cluster-cidr cluster-dns cluster-domain cni-bin-dir cni-conf-dir container-logs-dir \
    container-log-max-files container-log-max-size \
    container-runtime-endpoint controller-manager-bind-address cri-cni-bin-dir cri-cni-conf-dir data-dir \
    disable-default-registry-endpoint enable-system-log-handler encrypt-secrets encryption-provider-config \
    encryption-provider-config-automatic-reload ephemeral event-burst event-qps fail-swap-on image \
    image-credential-provider-bin-dir image-credential-provider-config image-gc-high-threshold \
    image-gc-low-threshold image-service-endpoint ingress ingress-http-port ingress-https-port insecure-registry \
    key-algorithm kube-proxy-arg load-balancer-pool memory metrics-allow-from minimum-image-ttl-duration mount \
    no-etcd-listener no-firewall-rules no-proxy node-cidr-mask-size node-ip oci-runtime peer-port pinned-images \
    pod-logs-dir pod-max-pids private-registry protect-kernel-defaults publish quota-backend-bytes registry \
    registry-hosts-dir registry-mirror registry-port resolv-conf scheduler-bind-address seccomp-default \
    secure-port shutdown-grace-period shutdown-grace-period-by-pod-priority shutdown-grace-period-critical-pods \
    cni-watch-dir flannel-iface gateway gateway-definitions gateway-port \
    load-balancer-on-nodes node-external-ip volume-bin-max-age \
    streaming-connection-idle-timeout subnet-file swap-behavior tls-cipher-suites tls-min-version tls-san";

/// Values that ask for what a test cluster does anyway.
const AGREED: &str = "runtime=hollow runtime=auto hardened=false insecure-port=0 profiling=false \
    service-account-lookup=true service-account-extend-token-expiration=false";

/// The parts that run beside the API server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum Level {
    /// None
    Api,
    /// The garbage collector and the namespace controller
    Cleanup,
    /// All controllers, the scheduler and simulated nodes
    Cluster,
}

#[derive(Clone, Debug, clap::Args)]
#[command(mut_args(for_tests))]
pub struct TestSettings {
    /// Number of simulated nodes at the level `cluster`; those of --from count, and all stay [default: 1]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(..=5000))]
    pub nodes: Option<u32>,
    /// The components that run alongside the API server
    #[arg(long, value_enum, default_value_t = Level::Cluster)]
    pub level: Level,
    #[command(flatten)]
    pub manifests: Manifests,
    #[command(flatten)]
    pub service_ranges: RangeOption,
    #[command(flatten)]
    pub parts: PartOptions,
    #[command(flatten)]
    pub api: ApiSettings,
}

impl OfRole for TestSettings {
    const ROLE: Role = Role::Test;
}

impl TestSettings {
    /// Checked, and fitted to the level.
    pub fn of(record: &Record) -> anyhow::Result<Self> {
        let mut all: Self = record.settings()?;
        if all.level != Level::Cluster {
            if let Some(name) = record.values.names().find(|name| needs_cluster(name)) {
                anyhow::bail!(Usage(format!("--{name} needs --level cluster")));
            }
            // As in envtest: no controller makes the account that it would demand for a pod.
            all.api.admission.disable_unless_enabled("ServiceAccount");
        }
        if record.values.get("audit-log-path") == Some("-") {
            let fault = "--audit-log-path: standard output has another use here; give a file";
            anyhow::bail!(Usage(fault.to_owned()));
        }
        all.api.check()?;
        all.parts.check(all.nodes.unwrap_or(1))?;
        Ok(all)
    }
}

fn for_tests(flag: clap::Arg) -> clap::Arg {
    match flag.get_long().unwrap_or_default() {
"config" => flag.help("The cluster's coracle.yaml, as `up` takes it; flags override it"),
"service-cluster-ip-range" => flag.help("Addresses of Services: an IPv4 range, and for dual stack an IPv6 one [default: 10.96.0.0/16]"),
name if MOOT.contains(name) && moot().any(|moot| moot == name) => flag.hide(true),
_ => flag,
}
}

pub(crate) fn moot() -> impl Iterator<Item = &'static str> {
    MOOT.split(' ')
}

fn needs_cluster(name: &str) -> bool {
    name == "nodes" || declares::<PartOptions>(name)
}

pub(crate) fn is_agreed(name: &str, value: &str) -> bool {
    AGREED.split(' ').any(|agreed| agreed.split_once('=') == Some((name, value)))
}

/// True if the setting gets the warning. `level` is the value of `--level`.
pub(crate) fn has_no_effect(name: &str, value: &str, level: Option<&str>) -> bool {
    moot().any(|moot| moot == name)
        || matches!((name, value), ("runtime", "containers" | "cri"))
        || level.is_some_and(|level| level != "cluster") && needs_cluster(name)
}

#[cfg(all(test, feature = "node"))]
mod tests {
    use super::*;
    use crate::flags::find;

    #[test]
    fn each_setting_of_a_server_is_honoured_moot_or_meant_to_be_refused() {
        let (server, own) = (Role::Server.command(), Role::Test.command());
        assert_eq!(moot().find(|name| find(&server, name).is_none()), None);
        let mut refused = Vec::from_iter(server.get_arguments().filter_map(clap::Arg::get_long));
        refused.retain(|name| !crate::cluster_file::k3s::is_spelling(name));
        refused.retain(|name| find(&own, name).is_none() && !has_no_effect(name, "", None));
        refused.sort_unstable();
        let expected = "agent-token agent-token-file backup-keep backup-recipient backup-repository backup-s3-access-key \
            backup-s3-endpoint backup-s3-region backup-s3-secret-key backup-schedule backup-volumes control-planes etcd-cafile \
            etcd-certfile etcd-keyfile etcd-prefix etcd-servers flannel-backend hardened helm-charts \
            insecure-port isolated isolated-if-new local-path-class manifests no-helm-charts node-name node-prefix profiling replace \
            runtime server service-account-extend-token-expiration service-account-lookup token token-file vip \
            volumes-dir witness write-kubeconfig write-kubeconfig-group write-kubeconfig-mode";
        assert_eq!(refused.join(" "), expected);
    }
}
