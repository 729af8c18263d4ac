//! Priority: sets `spec.priority` of pods by their priority class, and keeps the classes in order.
//!
//! A pod without a class has the default class; without one, priority 0, and it may preempt.

use std::sync::Arc;

use objects::fields::{at, flag, number, text, text_or};
use resources::Status;
use resources::resource::priority_class::{GROUP, PLURAL, is_system_class};
use serde_json::Value;

use super::{Lister, Operation, Request};

const PREEMPTION_POLICY: &str = "PreemptLowerPriority";

pub fn admit(request: &mut Request<'_>, lister: &dyn Lister) -> Result<(), Status> {
    if request.is(GROUP, PLURAL) {
        return admit_class(request, lister);
    }
    if !request.is("", "pods") {
        return Ok(());
    }
    match request.operation {
        Operation::Create => set(request, lister),
        Operation::Update => {
            keep(request);
            Ok(())
        }
        Operation::Delete | Operation::Connect => Ok(()),
    }
}

/// There is one default class at most, and the system's classes stay.
fn admit_class(request: &Request<'_>, lister: &dyn Lister) -> Result<(), Status> {
    let Some(class) = request.object.as_deref() else {
        return match is_system_class(request.name) {
            true => Err(request.forbid("this is a system priority class and cannot be deleted")),
            false => Ok(()),
        };
    };
    let default = default_class(lister).filter(|_| flag(class, "globalDefault"));
    let other = default.as_ref().map(|default| text(default, "metadata.name"));
    match other.filter(|name| *name != text(class, "metadata.name")) {
        Some(name) => Err(request.forbid(&format!(
            "PriorityClass {name} is already marked as default. Only one default can exist"
        ))),
        None => Ok(()),
    }
}

/// The default class; of several, which two writes at once can leave, the one with the lowest value.
fn default_class(lister: &dyn Lister) -> Option<Arc<Value>> {
    let classes = lister.list(GROUP, PLURAL).into_iter();
    classes.filter(|class| flag(class, "globalDefault")).min_by_key(|class| number(class, "value"))
}

fn set(request: &mut Request<'_>, lister: &dyn Lister) -> Result<(), Status> {
    let Some(pod) = request.object.as_deref() else { return Ok(()) };
    let class = match text(pod, "spec.priorityClassName") {
        "" => default_class(lister),
        name => match lister.get(GROUP, PLURAL, "", name) {
            None => {
                let cause = format!("no PriorityClass with name {name} was found");
                return Err(request.forbid(&cause));
            }
            found => found.map(Arc::new),
        },
    }
    .unwrap_or_default();
    let priority = number(&class, "value");
    let policy = text_or(&class, "preemptionPolicy", PREEMPTION_POLICY);
    if let Some(given) = at(pod, "spec.priority").and_then(Value::as_i64)
        && given != priority
    {
        return Err(request.forbid(&format!(
            "the integer value of priority ({given}) must not be provided in pod spec; priority \
             admission controller computed {priority} from the given PriorityClass name"
        )));
    }
    if let Some(given) = at(pod, "spec.preemptionPolicy").and_then(Value::as_str)
        && given != policy
    {
        return Err(request.forbid(&format!(
            "the string value of PreemptionPolicy ({given}) must not be provided in pod spec; \
             priority admission controller computed {policy} from the given PriorityClass name"
        )));
    }
    if let Some(spec) = request.spec_mut() {
        spec.insert("priority".into(), priority.into());
        spec.insert("preemptionPolicy".into(), policy.into());
        if let Some(name) = at(&class, "metadata.name") {
            spec.insert("priorityClassName".into(), name.clone());
        }
    }
    Ok(())
}

/// An update that omits the fields does not clear them.
fn keep(request: &mut Request<'_>) {
    let Some(old) = request.old else { return };
    let Some(spec) = request.spec_mut() else { return };
    for field in ["priority", "preemptionPolicy"] {
        if spec.get(field).is_none_or(Value::is_null)
            && let Some(value) = old["spec"].get(field)
        {
            spec.insert(field.into(), value.clone());
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::super::testing::{Case, World};
    use super::*;

    fn class(name: &str, value: i64, is_default: bool) -> Value {
        json!({"metadata": {"name": name}, "value": value, "globalDefault": is_default,
            "preemptionPolicy": "Never"})
    }

    #[test]
    fn pods_have_the_priority_of_their_class() {
        let world = World::ready().with(PLURAL, "", "high", class("high", 1000, false));
        let high = Case::pod(json!({"priorityClassName": "high"})).run(&world).expect("admitted");
        assert_eq!(high["spec"]["priority"], 1000);
        assert_eq!(high["spec"]["preemptionPolicy"], "Never");
        assert_eq!(Case::pod(json!({})).run(&world).expect("admitted")["spec"]["priority"], 0);
        assert_eq!(
            Case::pod(json!({"priorityClassName": "x"})).outcome(&world),
            "403 pods \"p\" is forbidden: no PriorityClass with name x was found"
        );
        assert_eq!(
            Case::pod(json!({"priority": 5})).outcome(&world),
            "403 pods \"p\" is forbidden: the integer value of priority (5) must not be provided \
             in pod spec; priority admission controller computed 0 from the given PriorityClass \
             name"
        );
    }

    #[test]
    fn one_class_is_the_default() {
        let world = World::ready().with(PLURAL, "", "usual", class("usual", 10, true));
        let spec = Case::pod(json!({})).run(&world).expect("admitted")["spec"].clone();
        assert_eq!((&spec["priority"], &spec["priorityClassName"]), (&json!(10), &json!("usual")));
        let create = |name| Case::new(GROUP, PLURAL).object(class(name, 5, true)).outcome(&world);
        assert_eq!(create("usual"), "admitted");
        assert_eq!(
            create("other"),
            "403 priorityclasses.scheduling.k8s.io \"other\" is forbidden: PriorityClass usual is \
             already marked as default. Only one default can exist"
        );
    }

    #[test]
    fn system_classes_stay() {
        let delete = |name| {
            let case = Case::new(GROUP, PLURAL).operation(Operation::Delete);
            case.name(name).outcome(&World::ready())
        };
        assert_eq!(delete("high"), "admitted");
        assert_eq!(
            delete("system-node-critical"),
            "403 priorityclasses.scheduling.k8s.io \"system-node-critical\" is forbidden: this is a \
             system priority class and cannot be deleted"
        );
    }

    #[test]
    fn updates_keep_it() {
        let updated = Case::pod(json!({}))
            .operation(Operation::Update)
            .name("p")
            .old(json!({"spec": {"priority": 7, "preemptionPolicy": "Never"}}))
            .run(&World::ready())
            .expect("admitted");
        assert_eq!(updated["spec"]["priority"], 7);
        assert_eq!(updated["spec"]["preemptionPolicy"], "Never");
    }
}
