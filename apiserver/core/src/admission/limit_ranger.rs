//! LimitRanger: gives the containers of a new pod the resources that its namespace has for those
//! without, and refuses pods beyond its limits.

use std::collections::{BTreeMap, BTreeSet};

use base::order::Order;
use objects::amounts::pod_amounts;
use objects::amounts::quantity;
use objects::bounds::{Budget, Excess, Size};
use objects::fields::{ensure, items, items_mut, map, text};
use objects::quantity::Quantity;
use resources::Status;
use serde_json::Value;

use super::{Lister, Operation, Request};
use crate::registry::exceeded;

const ANNOTATION: &str = "kubernetes.io/limit-ranger";

type Amounts = BTreeMap<String, Quantity>;

pub fn admit(request: &mut Request<'_>, lister: &dyn Lister) -> Result<(), Status> {
    let namespace = request.namespace;
    let Some(pod) = request.created_mut("", "pods") else { return Ok(()) };
    let mut budget = Budget::new(Size::LIMIT);
    for range in lister.list_in("limitranges", namespace) {
        set_defaults(pod, &range, &mut budget)
            .map_err(|excess| exceeded("the pod with the defaults of its LimitRanges", excess))?;
    }
    Ok(())
}

pub fn validate(request: &mut Request<'_>, lister: &dyn Lister) -> Result<(), Status> {
    let is_sizing = request.is_any("", "pods")
        && matches!(
            (request.operation, request.subresource),
            (Operation::Create, "") | (Operation::Update, "resize")
        );
    let Some(pod) = request.object.as_deref().filter(|_| is_sizing) else { return Ok(()) };
    let ranges = lister.list_in("limitranges", request.namespace);
    let faults = ranges.map(|range| faults(pod, &range)).find(|faults| !faults.is_empty());
    match faults.as_deref() {
        None => Ok(()),
        Some([one]) => Err(request.forbid(one)),
        Some(more) => Err(request.forbid(&format!("[{}]", more.join(", ")))),
    }
}

/// Sets what containers do not say themselves, and notes it in an annotation.
fn set_defaults(pod: &mut Value, range: &Value, budget: &mut Budget) -> Result<(), Excess> {
    let limits = || items(range, "spec.limits").iter().filter(|limit| is_for(limit, "Container"));
    let mut notes = Vec::new();
    for (list, word) in
        [("spec.containers", "container"), ("spec.initContainers", "init container")]
    {
        for container in items_mut(pod, list) {
            let name = text(container, "name").to_owned();
            for (kind, source, what) in
                [("requests", "defaultRequest", "request"), ("limits", "default", "limit")]
            {
                let mut set = Vec::new();
                for (resource, amount) in limits().filter_map(|limit| map(limit, source)).flatten()
                {
                    let Some(amounts) = ensure(container, &format!("resources.{kind}")) else {
                        continue;
                    };
                    if !amounts.contains_key(resource) || set.contains(resource) {
                        budget.take(Size::of_member(resource, amount))?;
                        amounts.insert(resource.clone(), amount.clone());
                        set.push(resource.clone());
                    }
                }
                set.order();
                set.dedup();
                if !set.is_empty() {
                    notes.push(format!("{} {what} for {word} {name}", set.join(", ")));
                }
            }
        }
    }
    if !notes.is_empty()
        && let Some(annotations) = ensure(pod, "metadata.annotations")
    {
        let note = format!("LimitRanger plugin set: {}", notes.join("; "));
        annotations.insert(ANNOTATION.to_owned(), note.into());
    }
    Ok(())
}

fn is_for(limit: &Value, kind: &str) -> bool {
    text(limit, "type") == kind
}

/// The pod's violations of the limits of `range`.
fn faults(pod: &Value, range: &Value) -> Vec<String> {
    let (mut faults, mut seen) = (Vec::new(), BTreeSet::new());
    // Repetitions go at once: every container can have a fault for every resource.
    let mut add = |found: Vec<String>| {
        faults.extend(found.into_iter().filter(|fault| seen.insert(fault.clone())));
    };
    for limit in items(range, "spec.limits") {
        if is_for(limit, "Container") {
            for list in ["spec.containers", "spec.initContainers"] {
                for container in items(pod, list) {
                    let of = |kind: &str| amounts(container, &format!("resources.{kind}"));
                    add(check(limit, &of("requests"), &of("limits")));
                }
            }
        }
        if is_for(limit, "Pod") {
            let of = |kind: &str| pod_amounts(&pod["spec"], kind);
            add(check(limit, &of("requests"), &of("limits")));
        }
    }
    faults
}

fn amounts(holder: &Value, path: &str) -> Amounts {
    let entries = map(holder, path).into_iter().flatten();
    entries.filter_map(|(name, value)| Some((name.clone(), quantity(value)?))).collect()
}

fn check(limit: &Value, requests: &Amounts, limits: &Amounts) -> Vec<String> {
    let whose = text(limit, "type");
    let mut faults = Vec::new();
    for (name, least) in amounts(limit, "min") {
        let start = format!("minimum {name} usage per {whose} is {least}");
        faults.extend(match (requests.get(&name), limits.get(&name)) {
            (None, _) => Some(format!("{start}.  No request is specified")),
            (Some(request), _) if *request < least => {
                Some(format!("{start}, but request is {request}"))
            }
            (_, Some(limit)) if *limit < least => Some(format!("{start}, but limit is {limit}")),
            _ => None,
        });
    }
    for (name, most) in amounts(limit, "max") {
        let start = format!("maximum {name} usage per {whose} is {most}");
        faults.extend(match (requests.get(&name), limits.get(&name)) {
            (_, None) => Some(format!("{start}.  No limit is specified")),
            (_, Some(limit)) if *limit > most => Some(format!("{start}, but limit is {limit}")),
            (Some(request), _) if *request > most => {
                Some(format!("{start}, but request is {request}"))
            }
            _ => None,
        });
    }
    for (name, most) in amounts(limit, "maxLimitRequestRatio") {
        let start = format!("{name} max limit to request ratio per {whose} is {most}, but");
        let given = |amounts: &Amounts| {
            amounts
                .get(&name)
                .map(|amount| amount.milli_value() as f64)
                .filter(|value| *value != 0.0)
        };
        faults.extend(match (given(requests), given(limits)) {
            (None, _) => Some(format!("{start} no request is specified or request is 0")),
            (_, None) => Some(format!("{start} no limit is specified or limit is 0")),
            (Some(request), Some(limit))
                if limit / request > most.milli_value() as f64 / 1000.0 =>
            {
                Some(format!("{start} provided ratio is {:.6}", limit / request))
            }
            _ => None,
        });
    }
    faults
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::super::testing::{Case, World};
    use super::*;

    fn world() -> World {
        let range = json!({"metadata": {"name": "l", "namespace": "default"}, "spec": {"limits": [
            {"type": "Container", "default": {"cpu": "500m", "memory": "256Mi"},
             "defaultRequest": {"cpu": "100m"}, "max": {"cpu": "2"}, "min": {"cpu": "50m"},
             "maxLimitRequestRatio": {"cpu": "10"}},
            {"type": "Pod", "max": {"cpu": "3"}}]}});
        let elsewhere = json!({"metadata": {"name": "l", "namespace": "other"}, "spec": {"limits": [
            {"type": "Container", "max": {"cpu": "1m"}}]}});
        let world = World::ready().with("limitranges", "default", "l", range);
        world.with("limitranges", "other", "l", elsewhere)
    }

    fn pod(resources: Value) -> Case {
        Case::pod(json!({"containers": [{"name": "web", "resources": resources}]}))
    }

    #[test]
    fn containers_get_what_they_do_not_say() {
        let admitted = pod(json!({})).run(&world()).expect("admitted");
        assert_eq!(
            admitted["spec"]["containers"][0]["resources"],
            json!({"requests": {"cpu": "100m"}, "limits": {"cpu": "500m", "memory": "256Mi"}})
        );
        assert_eq!(
            admitted["metadata"]["annotations"][ANNOTATION],
            "LimitRanger plugin set: cpu request for container web; cpu, memory limit for container \
             web"
        );
    }

    #[test]
    fn pods_beyond_the_limits_are_refused() {
        for (resources, wanted) in [
            (
                json!({"limits": {"cpu": "4"}, "requests": {"cpu": "1"}}),
                "[maximum cpu usage per Container is 2, but limit is 4, maximum cpu usage per Pod \
                 is 3, but limit is 4]",
            ),
            (
                json!({"requests": {"cpu": "10m"}, "limits": {"cpu": "100m"}}),
                "minimum cpu usage per Container is 50m, but request is 10m",
            ),
            (
                json!({"requests": {"cpu": "100m"}, "limits": {"cpu": "2"}}),
                "cpu max limit to request ratio per Container is 10, but provided ratio is 20.000000",
            ),
        ] {
            let wanted = format!("403 pods \"p\" is forbidden: {wanted}");
            assert_eq!(pod(resources).outcome(&world()), wanted);
        }
    }
}
