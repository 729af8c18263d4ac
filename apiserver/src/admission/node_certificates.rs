//! PodCertificateRequests that a kubelet may make. Signers take their word for the pod's identity.

use api::resource::fields::{items, text};
use serde_json::Value;

use super::{Lister, Request};

pub fn admit(request: &Request<'_>, node: &str, lister: &dyn Lister) -> Result<(), String> {
    let spec = &request.object.as_deref().unwrap_or(&Value::Null)["spec"];
    let named = |plural: &str, namespace: &str, field: &str| {
        let (name, uid) = (text(spec, &format!("{field}Name")), text(spec, &format!("{field}UID")));
        let found = lister.get("", plural, namespace, name);
        found
            .filter(|object| text(object, "metadata.uid") == uid)
            .ok_or_else(|| format!("there is no {field} {name:?} with the UID {uid:?}"))
    };
    named("nodes", "", "node")?;
    named("serviceaccounts", request.namespace, "serviceAccount")?;
    check_pod(spec, &named("pods", request.namespace, "pod")?["spec"], node)
}

fn check_pod(request: &Value, pod: &Value, node: &str) -> Result<(), String> {
    if text(request, "nodeName") != node || text(pod, "nodeName") != node {
        return Err(format!("node {node:?} may request certificates only for its own pods"));
    }
    if pod["serviceAccountName"] != request["serviceAccountName"] {
        return Err("the pod runs as another service account".to_owned());
    }
    let signer = text(request, "signerName");
    let mut sources =
        items(pod, "volumes").iter().flat_map(|volume| items(volume, "projected.sources"));
    match sources.any(|source| text(source, "podCertificate.signerName") == signer) {
        true => Ok(()),
        false => Err(format!("no volume of the pod names the signer {signer:?}")),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_request_agrees_with_its_pod() {
        let volume = json!({"projected": {"sources": [{"podCertificate": {"signerName": "s"}}]}});
        let pod = json!({"nodeName": "n", "serviceAccountName": "a", "volumes": [volume]});
        let request = json!({"nodeName": "n", "serviceAccountName": "a", "signerName": "s"});
        assert_eq!(check_pod(&request, &pod, "n"), Ok(()));
        for field in ["nodeName", "serviceAccountName", "signerName"] {
            let mut other = request.clone();
            other[field] = "other".into();
            assert!(check_pod(&other, &pod, text(&other, "nodeName")).is_err(), "{field}");
        }
    }
}
