//! RuntimeClass: a new pod's class exists, and gives it its overhead and its place.

use objects::fields::{at, ensure, has, items, map, same, text};
use resources::Status;
use serde_json::{Value, json};

use super::{Lister, Request};

const GROUP: &str = "node.k8s.io";
const PLURAL: &str = "runtimeclasses";

pub fn admit(request: &mut Request<'_>, lister: &dyn Lister) -> Result<(), Status> {
    let Some(pod) = request.created("", "pods") else { return Ok(()) };
    let name = at(pod, "spec.runtimeClassName").and_then(Value::as_str);
    let class = match name {
        None => Value::Null,
        Some(name) => lister.get(GROUP, PLURAL, "", name).ok_or_else(|| {
            request.forbid(&format!("pod rejected: RuntimeClass {name:?} not found"))
        })?,
    };
    let overhead = decide_overhead(pod, &class).map_err(|cause| request.forbid(cause))?;
    let selector = merge_selectors(pod, &class).map_err(|cause| request.forbid(&cause))?;
    let tolerations = merge_tolerations(pod, &class);
    let Some(spec) = request.object.as_deref_mut().and_then(|pod| ensure(pod, "spec")) else {
        return Ok(());
    };
    for (field, value) in
        [("overhead", overhead), ("nodeSelector", selector), ("tolerations", tolerations)]
    {
        if let Some(value) = value {
            spec.insert(field.to_owned(), value);
        }
    }
    Ok(())
}

/// The overhead is that of the class. A pod can repeat it, but not have its own.
fn decide_overhead(pod: &Value, class: &Value) -> Result<Option<Value>, &'static str> {
    let given = at(pod, "spec.overhead");
    if !has(class, "overhead") {
        return match given {
            None => Ok(None),
            Some(_) => Err("pod rejected: Pod Overhead set without corresponding RuntimeClass \
                            defined Overhead"),
        };
    }
    let fixed = at(class, "overhead.podFixed").cloned().unwrap_or_else(|| json!({}));
    match given {
        Some(given) if !same(given, &fixed) => {
            Err("pod rejected: Pod's Overhead doesn't match RuntimeClass's defined Overhead")
        }
        _ => Ok(Some(fixed)),
    }
}

fn merge_selectors(pod: &Value, class: &Value) -> Result<Option<Value>, String> {
    let Some(of_class) = map(class, "scheduling.nodeSelector") else { return Ok(None) };
    let mut selector = map(pod, "spec.nodeSelector").cloned().unwrap_or_default();
    for (key, value) in of_class {
        let own = selector.entry(key.clone()).or_insert_with(|| value.clone());
        if own != value {
            let show = |value: &Value| value.as_str().unwrap_or_default().to_owned();
            return Err(format!(
                "conflict: runtimeClass.scheduling.nodeSelector[{key}] = {}; \
                 pod.spec.nodeSelector[{key}] = {}",
                show(value),
                show(own)
            ));
        }
    }
    Ok(Some(selector.into()))
}

fn merge_tolerations(pod: &Value, class: &Value) -> Option<Value> {
    let mut tolerations = items(pod, "spec.tolerations").to_vec();
    let count = tolerations.len();
    for toleration in items(class, "scheduling.tolerations") {
        if !tolerations.iter().any(|known| covers(known, toleration)) {
            tolerations.push(toleration.clone());
        }
    }
    (tolerations.len() > count).then(|| tolerations.into())
}

/// True if `known` tolerates all that `other` does.
fn covers(known: &Value, other: &Value) -> bool {
    same(known, other)
        || (text(known, "key").is_empty()
            && text(known, "operator") == "Exists"
            && text(known, "effect").is_empty()
            && !has(known, "tolerationSeconds"))
}

#[cfg(test)]
mod tests {
    use super::super::testing::{Case, World};
    use super::*;

    fn world() -> World {
        let class = json!({"metadata": {"name": "kata"}, "handler": "kata",
            "overhead": {"podFixed": {"cpu": "100m"}},
            "scheduling": {"nodeSelector": {"vm": "yes"},
                "tolerations": [{"key": "vm", "operator": "Exists"}]}});
        let plain = json!({"metadata": {"name": "plain"}, "handler": "runc"});
        World::ready().with(PLURAL, "", "kata", class).with(PLURAL, "", "plain", plain)
    }

    #[test]
    fn a_pod_gets_what_its_class_has() {
        let spec = json!({"runtimeClassName": "kata", "nodeSelector": {"disk": "ssd"}});
        let admitted = Case::pod(spec).run(&world()).expect("admitted");
        assert_eq!(admitted["spec"]["overhead"], json!({"cpu": "100m"}));
        assert_eq!(admitted["spec"]["nodeSelector"], json!({"disk": "ssd", "vm": "yes"}));
        let last = items(&admitted, "spec.tolerations").last();
        assert_eq!(last, Some(&json!({"key": "vm", "operator": "Exists"})));
        let plain =
            Case::pod(json!({"runtimeClassName": "plain"})).run(&world()).expect("admitted");
        assert!(!has(&plain, "spec.overhead") && !has(&plain, "spec.nodeSelector"));
    }

    #[test]
    fn what_contradicts_the_class_is_refused() {
        for (spec, wanted) in [
            (json!({"runtimeClassName": "gone"}), "pod rejected: RuntimeClass \"gone\" not found"),
            (
                json!({"overhead": {"cpu": "1"}}),
                "pod rejected: Pod Overhead set without corresponding RuntimeClass defined Overhead",
            ),
            (
                json!({"runtimeClassName": "kata", "overhead": {"cpu": "1"}}),
                "pod rejected: Pod's Overhead doesn't match RuntimeClass's defined Overhead",
            ),
            (
                json!({"runtimeClassName": "kata", "nodeSelector": {"vm": "no"}}),
                "conflict: runtimeClass.scheduling.nodeSelector[vm] = yes; \
                 pod.spec.nodeSelector[vm] = no",
            ),
        ] {
            let wanted = format!("403 pods \"p\" is forbidden: {wanted}");
            assert_eq!(Case::pod(spec).outcome(&world()), wanted);
        }
    }
}
