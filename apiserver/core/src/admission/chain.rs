//! Names and order of the admission plug-ins, and the choice among them.

use std::collections::BTreeSet;
use std::sync::Arc;

use base::order::CollectOrdered;
use resources::Status;

use super::{
    Lister, Operation, Request, Settings, always_pull_images, certificate_approval,
    certificate_signing, certificate_subject, default_ingress_class, default_toleration_seconds,
    deny_external_ips, device_admin_access, device_status, event_rate_limit, host_key,
    limit_ranger, mountable_secrets, namespace_lifecycle, node_restriction, owner_references,
    pod_resize, pod_security, pod_topology_labels, priority, privileged, runtime_class,
    service_account, storage, taint_nodes_by_condition, trust_bundle_attest,
};

type Plugin = fn(&mut Request<'_>, &dyn Lister) -> Result<(), Status>;

/// These run again after a webhook or policy has changed the object, so they are idempotent.
const MUTATING: &[(&str, Plugin)] = &[
    ("NamespaceLifecycle", namespace_lifecycle::admit),
    ("LimitRanger", limit_ranger::admit),
    ("ServiceAccount", service_account::admit),
    ("NodeRestriction", node_restriction::admit),
    ("TaintNodesByCondition", taint_nodes_by_condition::admit),
    ("AlwaysPullImages", always_pull_images::admit),
    ("Priority", priority::admit),
    ("DefaultTolerationSeconds", default_toleration_seconds::admit),
    ("DefaultStorageClass", storage::default_class::admit),
    ("StorageObjectInUseProtection", storage::protection::admit),
    ("RuntimeClass", runtime_class::admit),
    ("DefaultIngressClass", default_ingress_class::admit),
    ("PodTopologyLabels", pod_topology_labels::admit),
];

const VALIDATING: &[(&str, Plugin)] = &[
    ("LimitRanger", limit_ranger::validate),
    ("LimitRanger", storage::limits::admit),
    ("ServiceAccount", mountable_secrets::validate),
    ("AlwaysPullImages", always_pull_images::validate),
    ("PodSecurity", pod_security::admit),
    ("EventRateLimit", event_rate_limit::admit),
    ("OwnerReferencesPermissionEnforcement", owner_references::admit),
    ("PersistentVolumeClaimResize", storage::expansion::admit),
    ("CertificateApproval", certificate_approval::admit),
    ("CertificateSigning", certificate_signing::admit),
    ("ClusterTrustBundleAttest", trust_bundle_attest::admit),
    ("CertificateSubjectRestriction", certificate_subject::admit),
    ("DenyServiceExternalIPs", deny_external_ips::admit),
    ("PodResizeValidator", pod_resize::admit),
];

/// Plug-ins that the registry runs, because they wait for others.
const ASYNCHRONOUS: [&str; 5] = [
    "MutatingAdmissionPolicy",
    "MutatingAdmissionWebhook",
    "ValidatingAdmissionPolicy",
    "ValidatingAdmissionWebhook",
    "ResourceQuota",
];

const OFF_BY_DEFAULT: [&str; 4] = [
    "AlwaysPullImages",
    "DenyServiceExternalIPs",
    "EventRateLimit",
    "OwnerReferencesPermissionEnforcement",
];

/// Upstream's other plug-ins, which can only be disabled.
const MISSING: [&str; 11] = [
    "AlwaysAdmit",
    "AlwaysDeny",
    "ExtendedResourceToleration",
    "ImagePolicyWebhook",
    "LimitPodHardAntiAffinityTopology",
    "NamespaceAutoProvision",
    "NamespaceExists",
    "NodeDeclaredFeatureValidator",
    "PodGroupProtection",
    "PodNodeSelector",
    "PodTolerationRestriction",
];

/// Before or after the validation of the object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phase {
    Mutating,
    Validating,
}

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum ChoiceError {
    #[error("--{flag}-admission-plugins: {name:?} is not one of {}", Vec::from_iter(names()).join(", "))]
    Unknown { flag: &'static str, name: String },
    #[error("--enable-admission-plugins: {0} is not implemented; leave it out")]
    Missing(String),
    #[error("{0} is in --enable-admission-plugins and --disable-admission-plugins; remove one")]
    Both(String),
}

fn names() -> BTreeSet<&'static str> {
    MUTATING.iter().chain(VALIDATING).map(|(name, _)| *name).chain(ASYNCHRONOUS).collect_set()
}

/// The enabled plug-ins, and their settings.
#[derive(Clone)]
pub struct Plugins {
    disabled: Vec<&'static str>,
    pub(crate) settings: Arc<Settings>,
}

impl Default for Plugins {
    fn default() -> Self {
        Self { disabled: OFF_BY_DEFAULT.to_vec(), settings: Arc::default() }
    }
}

impl Plugins {
    /// The default ones with `enable` and without `disable`.
    pub fn choose(enable: &[String], disable: &[String]) -> Result<Self, ChoiceError> {
        let (mut plugins, known) = (Self::default(), names());
        for (flag, listed) in [("enable", enable), ("disable", disable)] {
            let is_valid =
                |name: &str| name.is_empty() || known.contains(name) || MISSING.contains(&name);
            if let Some(name) = listed.iter().find(|name| !is_valid(name)) {
                return Err(ChoiceError::Unknown { flag, name: name.clone() });
            }
        }
        for name in enable.iter().filter(|name| !name.is_empty()) {
            if disable.contains(name) {
                return Err(ChoiceError::Both(name.clone()));
            }
            if MISSING.contains(&name.as_str()) {
                return Err(ChoiceError::Missing(name.clone()));
            }
            plugins.disabled.retain(|disabled| disabled != name);
        }
        plugins.disabled.extend(disable.iter().filter_map(|name| known.get(name.as_str())));
        Ok(plugins)
    }

    pub fn with(self, settings: Settings) -> Self {
        Self { settings: Arc::new(settings), ..self }
    }

    pub fn has(&self, name: &str) -> bool {
        !self.disabled.contains(&name)
    }

    /// Runs the built-in plug-ins of a phase, up to the first refusal.
    pub fn run(
        &self,
        phase: Phase,
        request: &mut Request<'_>,
        lister: &dyn Lister,
    ) -> Result<(), Status> {
        let plugins = match phase {
            _ if request.operation == Operation::Connect => return Ok(()),
            Phase::Mutating => MUTATING,
            Phase::Validating => {
                // Upstream has this in the kind's validation, where it cannot be disabled.
                device_admin_access::admit(request, lister)?;
                device_status::admit(request)?;
                host_key::admit(request)?;
                privileged::admit(request)?;
                VALIDATING
            }
        };
        plugins
            .iter()
            .filter(|(name, _)| self.has(name))
            .try_for_each(|(_, plugin)| plugin(request, lister))
    }
}

#[cfg(test)]
mod tests {
    use objects::fields::{items, text};
    use serde_json::json;

    use super::super::testing::{Case, World};
    use super::*;

    #[test]
    fn a_pod_gets_all_it_needs() {
        let world = World::ready();
        let admitted = Case::pod(json!({"containers": []})).run(&world).expect("admitted");
        assert_eq!(text(&admitted, "spec.serviceAccountName"), "default");
        assert_eq!(admitted["spec"]["priority"], 0);
        assert_eq!(items(&admitted, "spec.tolerations").len(), 2);
        let again = Case::new("", "pods").object(admitted.clone()).run(&world).expect("admitted");
        assert_eq!(again, admitted, "admitting twice changes nothing");
    }

    #[test]
    fn a_missing_namespace_is_told_of_first() {
        let refusal = Case::pod(json!({})).run(&World::default()).expect_err("refused");
        assert_eq!(
            (refusal.code, refusal.message.as_str()),
            (404, "namespaces \"default\" not found")
        );
    }

    #[test]
    fn plugins_are_chosen_by_name() {
        let choose = |enable: &str, disable: &str| {
            Plugins::choose(&[enable.to_owned()], &[disable.to_owned()])
        };
        let world = World::default().namespace("default", "Active");
        let pod = Case::new("", "pods").object(json!({"spec": {"containers": [{"image": "i"}]}}));
        let pod = pod.plugins(choose("AlwaysPullImages", "ServiceAccount").unwrap()).run(&world);
        assert_eq!(pod.unwrap()["spec"]["containers"][0]["imagePullPolicy"], "Always");
        for (enable, is_admitted) in [("", true), ("DenyServiceExternalIPs", false)] {
            let case = Case::new("", "services").plugins(choose(enable, "AlwaysDeny").unwrap());
            let case = case.object(json!({"spec": {"externalIPs": ["192.0.2.1"]}}));
            assert_eq!(case.run(&world).is_ok(), is_admitted);
        }
        assert!(matches!(choose("", "Typo"), Err(ChoiceError::Unknown { flag: "disable", .. })));
        assert!(matches!(choose("AlwaysDeny", ""), Err(ChoiceError::Missing(_))));
        assert!(matches!(choose("Priority", "Priority"), Err(ChoiceError::Both(_))));
    }

    #[test]
    fn deletes_pass() {
        let world = World::default();
        let case = Case::new("", "pods").operation(Operation::Delete).name("p");
        assert!(case.run(&world).is_ok());
    }
}
