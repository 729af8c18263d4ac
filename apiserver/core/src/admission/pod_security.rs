//! PodSecurity: refuses pods that violate the standard of their namespace, and warns of them and of
//! templates for them.

use std::collections::BTreeMap;

use base::order::Order;
use objects::fields::{at, items, text};
use resources::Status;
use resources::resource::pod_security::{Level, show, violations};
use serde_json::Value;

use super::{Lister, Operation, Request};
use crate::admission::annotate;

/// Pods that are checked when a namespace gets another level, as upstream. A warning says that there are more.
const MAX_EXISTING_PODS: usize = 3000;

/// The path of each kind's pod template.
pub(super) const TEMPLATES: [(&str, &str, &str); 8] = [
    ("", "podtemplates", "template"),
    ("", "replicationcontrollers", "spec.template"),
    ("apps", "daemonsets", "spec.template"),
    ("apps", "deployments", "spec.template"),
    ("apps", "replicasets", "spec.template"),
    ("apps", "statefulsets", "spec.template"),
    ("batch", "jobs", "spec.template"),
    ("batch", "cronjobs", "spec.jobTemplate.spec.template"),
];

pub fn admit(request: &mut Request<'_>, lister: &dyn Lister) -> Result<(), Status> {
    if request.is("", "namespaces") {
        let warnings = existing_violations(request, lister);
        request.warnings.extend(warnings);
    }
    let is_pod =
        request.is_any("", "pods") && matches!(request.subresource, "" | "ephemeralcontainers");
    let template = TEMPLATES.iter().find(|(group, plural, _)| request.is(group, plural));
    let path = match template {
        _ if is_pod => "",
        Some((_, _, path)) => path,
        None => return Ok(()),
    };
    let Some(object) = request.object.as_deref() else { return Ok(()) };
    if is_pod && request.operation == Operation::Update && !runs_other_images(object, request.old) {
        return Ok(());
    }
    let Some(namespace) = lister.get_shared("namespaces", "", request.namespace) else {
        return Ok(()); // The namespace plug-in has refused this.
    };
    let Some(pod) = at(object, path) else { return Ok(()) };
    let (settings, class) = (&request.settings.pod_security, text(pod, "spec.runtimeClassName"));
    if let Some(reason) =
        settings.exemptions.reason(request.namespace, &request.identity.user, class)
    {
        annotate("pod-security.kubernetes.io/exempt", reason);
        return Ok(());
    }
    let policy = settings.defaults.in_namespace(&namespace);
    let found = violations(policy.audit, pod);
    if !found.is_empty() {
        let note = format!("would violate PodSecurity \"{}\": {}", policy.audit, show(&found));
        annotate("pod-security.kubernetes.io/audit-violations", &note);
    }
    if is_pod {
        annotate("pod-security.kubernetes.io/enforce-policy", &policy.enforce.to_string());
        let found = violations(policy.enforce, pod);
        if !found.is_empty() {
            let standard = policy.enforce.to_string();
            let cause = format!("violates PodSecurity {standard:?}: {}", show(&found));
            return Err(request.forbid(&cause));
        }
    }
    let found = violations(policy.warn, pod);
    if !found.is_empty() {
        let standard = policy.warn.to_string();
        let warning = format!("would violate PodSecurity {standard:?}: {}", show(&found));
        request.warnings.push(warning);
    }
    Ok(())
}

/// Warnings about the pods of a namespace that a new level would have refused.
fn existing_violations(request: &Request<'_>, lister: &dyn Lister) -> Vec<String> {
    let (Some(new), Some(old)) = (request.object.as_deref(), request.old) else {
        return Vec::new();
    };
    let settings = &request.settings.pod_security;
    let [new, old] = [new, old].map(|namespace| settings.defaults.in_namespace(namespace).enforce);
    let is_relaxed = new.level == Level::Privileged
        || old.level == Level::Restricted && new.version == old.version;
    if new == old || is_relaxed {
        return Vec::new();
    }
    if settings.exemptions.reason(request.name, "", "").is_some() {
        return vec![format!(
            "namespace {:?} is exempt from Pod Security, and its policy is ignored",
            request.name
        )];
    }
    let is_checked = |pod: &Value| {
        settings.exemptions.reason("", "", text(pod, "spec.runtimeClassName")).is_none()
    };
    let mut pods = lister.list_in("pods", request.name).filter(is_checked);
    let mut by_reasons = BTreeMap::<String, Vec<String>>::new();
    for pod in pods.by_ref().take(MAX_EXISTING_PODS) {
        let reasons: Vec<String> =
            violations(new, &pod).into_iter().map(|found| found.reason).collect();
        by_reasons
            .entry(reasons.join(", "))
            .or_default()
            .push(text(&pod, "metadata.name").to_owned());
    }
    by_reasons.remove("");
    let lines = by_reasons.iter().map(|(reasons, names)| match names.len() - 1 {
        0 => format!("{}: {reasons}", names[0]),
        1 => format!("{} (and 1 other pod): {reasons}", names[0]),
        others => format!("{} (and {others} other pods): {reasons}", names[0]),
    });
    let mut warnings: Vec<String> = lines.collect();
    warnings.order();
    let level = "new PodSecurity enforce level";
    if !warnings.is_empty() {
        let name = request.name;
        warnings.insert(
            0,
            format!("existing pods in namespace {name:?} violate the {level} \"{new}\""),
        );
    }
    if pods.next().is_some() {
        warnings
            .insert(0, format!("{level} only checked against the first {MAX_EXISTING_PODS} pods"));
    }
    warnings
}

/// Of what a changed pod can have, only images matter here.
fn runs_other_images(pod: &Value, old: Option<&Value>) -> bool {
    let images = |pod: &Value| -> Vec<String> {
        let lists = ["spec.containers", "spec.initContainers", "spec.ephemeralContainers"];
        let containers = lists.into_iter().flat_map(|list| items(pod, list));
        containers.map(|container| text(container, "image").to_owned()).collect()
    };
    old.is_none_or(|old| images(old) != images(pod))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::super::testing::{Case, World};
    use super::*;

    fn world() -> World {
        let namespace = json!({"metadata": {"name": "default", "labels": {
            "pod-security.kubernetes.io/enforce": "baseline"}}, "status": {"phase": "Active"}});
        World::default().with("namespaces", "", "default", namespace).account("default", "default")
    }

    #[test]
    fn pods_are_refused_and_templates_warned_of() {
        let pod = |context: Value| {
            json!({"metadata": {"name": "p"}, "spec": {"containers": [
                {"name": "web", "image": "i", "securityContext": context}]}})
        };
        let bad = pod(json!({"privileged": true}));
        let detail = "privileged (container \"web\" must not set securityContext.privileged=true)";
        assert_eq!(Case::new("", "pods").object(pod(json!({}))).outcome(&world()), "admitted");
        assert_eq!(
            Case::new("", "pods").object(bad.clone()).outcome(&world()),
            format!(
                "403 pods \"p\" is forbidden: violates PodSecurity \"baseline:latest\": {detail}"
            )
        );
        let update = Case::new("", "pods").object(bad.clone()).old(bad.clone()).name("p");
        assert_eq!(update.operation(Operation::Update).outcome(&world()), "admitted");
        let deployment = json!({"metadata": {"name": "d"}, "spec": {"template": bad}});
        assert_eq!(
            Case::new("apps", "deployments").object(deployment).warnings(&world()),
            [format!("would violate PodSecurity \"baseline:latest\": {detail}")]
        );
    }

    #[test]
    fn a_new_level_is_checked_against_the_first_pods_only() {
        let warnings = |count: usize| {
            let world = (0..count).fold(world(), |world, at| {
                let name = format!("p{at}");
                let pod = json!({"metadata": {"name": name, "namespace": "default"}, "spec": {}});
                world.with("pods", "default", &name, pod)
            });
            let [old, new] = ["privileged", "baseline"].map(|level| {
                json!({"metadata": {"name": "default",
                    "labels": {"pod-security.kubernetes.io/enforce": level}}})
            });
            Case::new("", "namespaces").name("default").update(old, new).warnings(&world).concat()
        };
        assert_eq!(warnings(3000), "");
        assert!(warnings(3001).ends_with("only checked against the first 3000 pods"));
    }
}
