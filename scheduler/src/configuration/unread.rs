//! The fields and the arguments of plug-ins that this scheduler does without.

use findings::Unread;

pub const FIELDS: &[Unread] = &[
    Unread::tuning("clientConnection.acceptContentTypes", ""),
    Unread::tuning("clientConnection.burst", "100 0"),
    Unread::tuning(
        "clientConnection.contentType",
        "application/vnd.kubernetes.protobuf application/json",
    ),
    Unread::tuning("clientConnection.qps", "50 0"),
    Unread::tuning("delayCacheUntilActive", "false true"),
    Unread::tuning("enableContentionProfiling", "true false"),
    Unread::tuning("enableProfiling", "true false"),
    Unread::behaviour("leaderElection.resourceLock", "leases", "the lock is always a Lease"),
    Unread::tuning("parallelism", "16"),
    Unread::tuning("podInitialBackoffSeconds", "1"),
    Unread::tuning("podMaxBackoffSeconds", "10"),
];

const BY_EXTENDER: &str = "only the managedResources of an extender can be ignored";

const ARGUMENTS: &[Unread] = &[
    Unread::tuning("DefaultPreemption.minCandidateNodesAbsolute", "100"),
    Unread::tuning("DefaultPreemption.minCandidateNodesPercentage", "10"),
    Unread::tuning("DynamicResources.bindingTimeout", "10m"),
    Unread::tuning("DynamicResources.filterTimeout", "10s"),
    Unread::behaviour("InterPodAffinity.hardPodAffinityWeight", "1", "this weight is fixed"),
    Unread::behaviour(
        "InterPodAffinity.ignorePreferredTermsOfExistingPods",
        "false",
        "these terms always count",
    ),
    Unread::behaviour("NodeAffinity.addedAffinity", "", "only a pod's own affinity counts"),
    Unread::behaviour("NodeResourcesFit.ignoredResourceGroups", "", BY_EXTENDER),
    Unread::behaviour("NodeResourcesFit.ignoredResources", "", BY_EXTENDER),
    Unread::tuning("VolumeBinding.bindTimeoutSeconds", "600"),
    Unread::tuning("VolumeBinding.shape", "score=10,utilization=0,score=0,utilization=100"),
    Unread::behaviour(
        "NodeResourcesBalancedAllocation.resources",
        "name=cpu,weight=1,name=memory,weight=1 name=cpu,name=memory",
        "CPU and memory are balanced",
    ),
];

pub fn argument(plugin: &str, name: &str) -> Option<&'static Unread> {
    ARGUMENTS.iter().find(|row| row.path.split_once('.') == Some((plugin, name)))
}
