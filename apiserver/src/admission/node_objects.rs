//! Objects that the Node authorizer lets any kubelet create, because only their content shows whose they are.

use api::resource::fields::{entry, items, text};
use serde_json::Value;

use super::{Lister, Request};

pub fn admit(request: &Request<'_>, node: &str, lister: &dyn Lister) -> Result<(), String> {
    let Some(object) = request.object.as_deref().or(request.old) else { return Ok(()) };
    let is_certificate = request.is("certificates.k8s.io", "podcertificaterequests");
    let owner = if request.is("storage.k8s.io", "csinodes") {
        "metadata.name"
    } else if is_certificate || request.is("resource.k8s.io", "resourceslices") {
        "spec.nodeName"
    } else {
        return Ok(());
    };
    if text(object, owner) != node {
        let kind = &request.resource.kind;
        let field = owner.rsplit('.').next().unwrap_or_default();
        return Err(format!("can only access {kind} with the same {field} as the requesting node"));
    }
    if is_certificate { check_claims(&object["spec"], request.namespace, lister) } else { Ok(()) }
}

/// Signers rely on what a PodCertificateRequest says about its pod.
fn check_claims(spec: &Value, namespace: &str, lister: &dyn Lister) -> Result<(), String> {
    let find = |plural: &str, namespace: &str, field: &str| {
        let found = lister.get("", plural, namespace, text(spec, &format!("{field}Name")));
        found
            .filter(|object| text(object, "metadata.uid") == text(spec, &format!("{field}UID")))
            .ok_or_else(|| format!("spec.{field}Name and spec.{field}UID name no existing object"))
    };
    find("nodes", "", "node")?;
    find("serviceaccounts", namespace, "serviceAccount")?;
    let pod = find("pods", namespace, "pod")?;
    if let Some(field) = ["nodeName", "serviceAccountName"]
        .iter()
        .find(|field| pod["spec"][**field] != spec[**field])
    {
        return Err(format!("spec.{field} is not that of the pod"));
    }
    let mut sources =
        items(&pod, "spec.volumes").iter().flat_map(|volume| items(volume, "projected.sources"));
    if entry(&pod, "metadata.annotations", "kubernetes.io/config.mirror").is_some()
        || !sources.any(|source| source["podCertificate"]["signerName"] == spec["signerName"])
    {
        return Err("the pod mounts no certificate of spec.signerName".to_owned());
    }
    Ok(())
}
