//! PodResizeValidator: no resize beyond what the pod's node could ever give.

use objects::amounts::amount;
use objects::amounts::pod_amounts;
use objects::fields::{entry, same_at, text};
use objects::quantity::Quantity;
use resources::Status;

use super::{Lister, Request};

pub fn admit(request: &mut Request<'_>, lister: &dyn Lister) -> Result<(), Status> {
    if !request.is_any("", "pods") || request.subresource != "resize" {
        return Ok(());
    }
    let (Some(pod), Some(old)) = (request.object.as_deref(), request.old) else { return Ok(()) };
    let name = text(pod, "spec.nodeName");
    if name.is_empty() || same_at(pod, old, "spec") {
        return Ok(());
    }
    let node = lister.get("", "nodes", "", name);
    let node = node.ok_or_else(|| request.forbid(&format!("node {name:?} not found")))?;
    if let Some(os) =
        entry(&node, "metadata.labels", "kubernetes.io/os").filter(|os| *os != "linux")
    {
        let cause = format!("pod resize is only supported on linux nodes, node {name:?} is {os:?}");
        return Err(request.forbid(&cause).with_cause("UnsupportedPlatform", "", ""));
    }
    let requests = pod_amounts(&pod["spec"], "requests");
    let lack = |name: &str, unit: fn(&Quantity) -> i64| {
        let overhead = amount(pod, "spec.overhead", name).unwrap_or(Quantity::ZERO);
        let wanted = unit(&(*requests.get(name)? + overhead));
        let most = amount(&node, "status.allocatable", name).as_ref().map_or(0, unit);
        (wanted > most).then(|| format!("{name}, requested: {wanted}, allocatable: {most}"))
    };
    let lacks = [lack("cpu", Quantity::milli_value), lack("memory", Quantity::value)];
    let lacks: Vec<String> = lacks.into_iter().flatten().collect();
    if lacks.is_empty() {
        return Ok(());
    }
    let cause = format!("node didn't have enough allocatable resources: {}", lacks.join("; "));
    Err(request.forbid(&cause).with_cause("NodeCapacity", "", ""))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::super::testing::{Case, World};

    #[test]
    fn a_pod_cannot_outgrow_its_node() {
        let node = json!({"status": {"allocatable": {"cpu": "2"}}});
        let world = World::default().namespace("default", "Active").with("nodes", "", "n", node);
        let pod = |cpu: &str| {
            json!({"spec": {"nodeName": "n",
                "containers": [{"resources": {"requests": {"cpu": cpu}}}]}})
        };
        for (cpu, wanted) in [("2", "admitted"), ("3", "cpu, requested: 3000, allocatable: 2000")] {
            let case = Case::new("", "pods").subresource("resize");
            assert!(case.update(pod("1"), pod(cpu)).outcome(&world).ends_with(wanted));
        }
    }
}
