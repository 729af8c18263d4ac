//! The table of all controllers, and the choice among them.

use futures::future::BoxFuture;

use crate::config::Config;
use crate::context::Context;
use crate::objects::{ReplicaSet, ReplicationController};
use crate::{
    autoscaler, bootstrap_token, certificates, cron_job, daemon_set, deployment, disruption,
    endpoints, garbage_collector, job, namespace, node_ipam, node_lifecycle, pod_gc, policy_status,
    replicaset, resource_quota, role_aggregation, root_ca, service_account, service_cidr,
    stateful_set, storage_protection, token_secret, volume,
};

/// `None` if the configuration lacks what the controller needs.
type Start = fn(Context, &Config) -> Option<BoxFuture<'static, ()>>;

/// By upstream's names without `-controller`. Those that the first Pod needs come first.
pub const CONTROLLERS: &[(&str, Start)] = &[
    ("serviceaccount", |context, _| Some(Box::pin(service_account::run(context)))),
    ("serviceaccount-token", |context, config| {
        Some(Box::pin(token_secret::run(
            context,
            config.root_ca.clone(),
            config.token_keys.clone(),
        )))
    }),
    ("root-ca-certificate-publisher", |context, config| {
        Some(Box::pin(root_ca::run(context, config.root_ca.clone()?)))
    }),
    ("certificatesigningrequest-approving", |context, _| {
        Some(Box::pin(certificates::run_approver(context)))
    }),
    ("certificatesigningrequest-signing", |context, config| {
        Some(Box::pin(certificates::run_signer(context, config.signing.clone()?)))
    }),
    ("podcertificaterequest-signing", |context, _| {
        Some(Box::pin(crate::pod_certificate::run(context)))
    }),
    ("certificatesigningrequest-cleaner", |context, _| {
        Some(Box::pin(certificates::run_cleaner(context)))
    }),
    ("clusterrole-aggregation", |context, _| Some(Box::pin(role_aggregation::run(context)))),
    ("bootstrap-signer", |context, config| {
        Some(Box::pin(bootstrap_token::run_signer(context, config.root_ca.clone())))
    }),
    ("token-cleaner", |context, _| Some(Box::pin(bootstrap_token::run(context)))),
    ("endpoints", |context, _| Some(Box::pin(endpoints::run_subsets(context)))),
    ("endpointslice", |context, _| Some(Box::pin(endpoints::run_slices(context)))),
    ("endpointslice-mirroring", |context, _| Some(Box::pin(endpoints::run_mirror(context)))),
    ("garbage-collector", |context, _| Some(Box::pin(garbage_collector::run(context)))),
    ("namespace", |context, _| Some(Box::pin(namespace::run(context)))),
    ("pod-garbage-collector", |context, _| Some(Box::pin(pod_gc::run(context)))),
    ("resourcequota", |context, _| Some(Box::pin(resource_quota::run(context)))),
    ("disruption", |context, _| Some(Box::pin(disruption::run(context)))),
    ("disruption", |context, _| Some(Box::pin(disruption::run_stale_conditions(context)))),
    ("validatingadmissionpolicy-status", |context, _| Some(Box::pin(policy_status::run(context)))),
    ("service-cidr", |context, _| Some(Box::pin(service_cidr::run(context)))),
    ("storage-protection", |context, _| Some(Box::pin(storage_protection::run(context)))),
    ("node-ipam", |context, config| {
        Some(Box::pin(node_ipam::run(context, config.cluster_cidr.subscribe())))
    }),
    ("node-lifecycle", |context, _| Some(Box::pin(node_lifecycle::run_monitor(context)))),
    ("taint-eviction", |context, _| Some(Box::pin(node_lifecycle::run_eviction(context)))),
    ("deployment", |context, _| Some(Box::pin(deployment::run(context)))),
    ("replicaset", |context, _| Some(Box::pin(replicaset::run::<ReplicaSet>(context)))),
    ("replicationcontroller", |context, _| {
        Some(Box::pin(replicaset::run::<ReplicationController>(context)))
    }),
    ("job", |context, _| Some(Box::pin(job::run(context)))),
    ("ttl-after-finished", |context, _| Some(Box::pin(job::run_ttl(context)))),
    ("cronjob", |context, _| Some(Box::pin(cron_job::run(context)))),
    ("statefulset", |context, _| Some(Box::pin(stateful_set::run(context)))),
    ("daemonset", |context, _| Some(Box::pin(daemon_set::run(context)))),
    ("resourceclaim", |context, _| Some(Box::pin(crate::resource_claim::run_templates(context)))),
    ("resourceclaim", |context, _| Some(Box::pin(crate::resource_claim::run_release(context)))),
    ("device-taint-eviction", |context, _| {
        Some(Box::pin(crate::resource_claim::run_eviction(context)))
    }),
    ("storage-version-migrator", |context, _| {
        Some(Box::pin(crate::storage_migration::run(context)))
    }),
    ("horizontal-pod-autoscaler", |context, _| Some(Box::pin(autoscaler::run(context)))),
    ("persistentvolume-binder", |context, _| Some(Box::pin(volume::run_binder(context)))),
    ("persistentvolume-attach-detach", |context, _| {
        Some(Box::pin(crate::attach_detach::run(context)))
    }),
    ("ephemeral-volume", |context, _| Some(Box::pin(volume::run_ephemeral(context)))),
    ("local-path", |context, config| {
        Some(Box::pin(volume::run_local(context, config.local_volumes.clone()?)))
    }),
];

/// The controllers that `--controllers` leaves out: `*` is all, `name` adds one, `-name` removes it.
pub fn unselected(selection: &[String]) -> Result<Vec<&'static str>, String> {
    let mut names: Vec<&str> = CONTROLLERS.iter().map(|(name, _)| *name).collect();
    names.dedup();
    // Upstream's former names are mostly the present ones without dashes.
    let names_it = |item: &str, name: &str| {
        item.trim_end_matches("-controller").replace('-', "") == name.replace('-', "")
    };
    let is_known = |item: &str| item == "*" || names.iter().any(|name| names_it(item, name));
    if let Some(item) = selection.iter().find(|item| !is_known(item)) {
        return Err(format!("there is no controller {item:?}, only {}", names.join(", ")));
    }
    let has_all = selection.iter().any(|item| item == "*");
    names.retain(|name| {
        selection
            .iter()
            .find(|item| names_it(item, name))
            .map_or(!has_all, |item| item.starts_with('-'))
    });
    Ok(names)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn selections() {
        let off = |text: &str| unselected(&text.split(',').map(String::from).collect::<Vec<_>>());
        assert_eq!(off("*,tokencleaner,-job-controller"), Ok(vec!["job"]));
        assert!(off("job").is_ok_and(|off| off.contains(&"cronjob") && !off.contains(&"job")));
        assert!(off("*,-jbo").is_err_and(|error| error.contains("jbo")));
    }
}
