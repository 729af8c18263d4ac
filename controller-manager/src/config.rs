//! Configuration of the controller manager.

use std::time::Duration;

use base::clock::Clock;
use client::Connector;
use tokio::sync::watch;

use crate::certificates::Signing;

#[derive(Clone)]
pub struct Config {
    /// Makes the client for each controller's identity.
    pub connector: Connector,
    /// PEM of the CA that signed the API server's certificate. Published to each namespace as
    /// ConfigMap `kube-root-ca.crt`, and again when it changes. `None` publishes nothing.
    pub root_ca: Option<watch::Receiver<String>>,
    /// Signing authority for approved certificate requests. `None` leaves them unsigned.
    pub signing: Option<Signing>,
    /// Range from which Nodes get their `spec.podCIDR`, as soon as it is `Some` (`--cluster-cidr`).
    pub cluster_cidr: watch::Sender<Option<crate::PodRanges>>,
    pub timings: Timings,
    /// Controllers that do not run; see [`unselected`](crate::unselected).
    pub disabled: Vec<&'static str>,
    /// The built-in provisioner. `None` leaves all provisioning to others.
    pub local_volumes: Option<crate::LocalVolumes>,
    /// True if the pods are hollow, so that volumes, load balancers and Helm's hooks are simulated too.
    pub has_hollow_pods: bool,
    /// Key that signs the tokens in Secrets. `None` asks the API server for them.
    pub token_keys: Option<certs::LiveTokenKeys>,
    pub metrics: Option<crate::Metrics>,
    pub clock: Clock,
}

impl Config {
    pub fn new(connector: Connector) -> Self {
        Self {
            connector,
            root_ca: None,
            signing: None,
            cluster_cidr: watch::Sender::default(),
            timings: Timings::default(),
            local_volumes: None,
            has_hollow_pods: false,
            disabled: Vec::new(),
            token_keys: None,
            metrics: None,
            clock: Clock::default(),
        }
    }
}

/// Delays and thresholds. The defaults are kube-controller-manager's.
#[derive(Clone, Copy, Debug)]
pub struct Timings {
    /// Time without a heartbeat after which a node is unreachable (`--node-monitor-grace-period`).
    pub node_grace: Duration,
    /// The same for a node that has never posted its status (`--node-startup-grace-period`).
    pub node_startup_grace: Duration,
    /// Interval between evictions of two nodes in a zone (the inverse of `--node-eviction-rate`).
    pub eviction_interval: Duration,
    /// The same in a disrupted zone (`--secondary-node-eviction-rate`).
    pub secondary_eviction_interval: Duration,
    /// Fraction of a zone's nodes that are not ready at which the zone counts as disrupted
    /// (`--unhealthy-zone-threshold`).
    pub unhealthy_zone_threshold: f64,
    /// Up to this many nodes, a disrupted zone has no evictions (`--large-cluster-size-threshold`).
    pub large_cluster_size: usize,
    /// Time that a node must be absent before its Pods are deleted.
    pub orphaned_pod_quarantine: Duration,
    /// Number of finished Pods to keep; the oldest beyond it are deleted. 0 keeps all
    /// (`--terminated-pod-gc-threshold`).
    pub terminated_pod_threshold: usize,
    /// Interval between discoveries of new resource kinds for the garbage collector.
    pub discovery_interval: Duration,
    /// Interval between two rounds of an autoscaler (`--horizontal-pod-autoscaler-sync-period`).
    pub autoscaler_period: Duration,
    /// Time between the deletion of a namespace and that of its content. In it all API servers learn to
    /// refuse new objects, and `kubectl delete -f` still finds those that follow the Namespace in its file.
    pub namespace_deletion_delay: Duration,
}

impl Default for Timings {
    fn default() -> Self {
        Self {
            node_grace: Duration::from_secs(50),
            node_startup_grace: Duration::from_secs(60),
            eviction_interval: Duration::from_secs(10),
            secondary_eviction_interval: Duration::from_secs(100),
            unhealthy_zone_threshold: 0.55,
            large_cluster_size: 50,
            orphaned_pod_quarantine: Duration::from_secs(40),
            terminated_pod_threshold: 12_500,
            discovery_interval: Duration::from_secs(30),
            autoscaler_period: Duration::from_secs(15),
            namespace_deletion_delay: Duration::from_secs(5),
        }
    }
}
