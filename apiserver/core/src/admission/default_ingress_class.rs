//! DefaultIngressClass: a new Ingress that names no class gets the newest default one.

use std::cmp::Reverse;

use objects::fields::{entry, has, text};
use resources::Status;

use super::{Lister, Request};

const GROUP: &str = "networking.k8s.io";
const MARK: &str = "ingressclass.kubernetes.io/is-default-class";

pub fn admit(request: &mut Request<'_>, lister: &dyn Lister) -> Result<(), Status> {
    let Some(ingress) = request.created_mut(GROUP, "ingresses") else { return Ok(()) };
    let annotated = entry(ingress, "metadata.annotations", "kubernetes.io/ingress.class");
    if has(ingress, "spec.ingressClassName") || annotated.is_some() {
        return Ok(());
    }
    let classes = lister.list(GROUP, "ingressclasses");
    let newest = classes
        .iter()
        .filter(|class| entry(class, "metadata.annotations", MARK) == Some("true"))
        .map(|class| {
            (Reverse(text(class, "metadata.creationTimestamp")), text(class, "metadata.name"))
        })
        .min();
    if let Some((_, name)) = newest {
        ingress["spec"]["ingressClassName"] = name.into();
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::super::testing::{Case, World};
    use super::*;

    #[test]
    fn the_newest_default_fills_a_missing_class() {
        let mut world = World::default().namespace("default", "Active");
        for (name, year, mark) in [("a", "2020", "true"), ("b", "2021", "true"), ("c", "2022", "")]
        {
            let class = json!({"metadata": {"name": name, "creationTimestamp": year,
                "annotations": {MARK: mark}}});
            world = world.with("ingressclasses", "", name, class);
        }
        for (sent, wanted) in [(Value::Null, "b"), (json!("own"), "own")] {
            let ingress = json!({"spec": {"ingressClassName": sent}});
            let admitted = Case::new(GROUP, "ingresses").object(ingress).run(&world).unwrap();
            assert_eq!(admitted["spec"]["ingressClassName"], wanted);
        }
    }
}
