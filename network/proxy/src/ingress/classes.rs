//! The class of an Ingress, and the controller that has it.

use std::sync::Arc;

use client::Cache;
use http_ports::{ANNOTATION, AWAITS, Owner, REPLACES};
use kube::Resource;
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

use super::views::{Ingress, IngressClass};
use crate::objects::{annotation, label, name, namespace};

pub const CLASS: &str = "coracle";
pub const CONTROLLER: &str = "coracle.io/ingress";
/// The classes of manifests for kind and for k3s.
const USUAL: [&str; 2] = ["nginx", "traefik"];

/// A watch for the [`Owner`] of the ports.
pub struct Successor {
    classes: Cache<IngressClass>,
    wake: Arc<Notify>,
}

impl Successor {
    pub fn watch(client: &kube::Client, stop: &CancellationToken) -> Self {
        let wake = Arc::<Notify>::default();
        let classes = crate::objects::watch(client, client::cache::Config::default(), &wake, stop);
        Self { classes, wake }
    }

    pub async fn has_taken_over(&self) -> bool {
        self.classes.synced().await;
        owner(&self.classes).is_traefik()
    }

    pub async fn changed(&self) {
        self.wake.notified().await;
    }
}

/// True for the objects of k3s's Traefik.
pub fn is_packaged(object: &impl Resource) -> bool {
    [AWAITS, REPLACES].into_iter().any(|key| label(object, key).is_some())
}

pub fn traefik_class(classes: &Cache<IngressClass>) -> Option<Arc<IngressClass>> {
    classes.list().into_iter().find(|class| is_packaged(&**class))
}

/// The owner of the ports once Traefik is ready.
pub fn next_owner(classes: &Cache<IngressClass>) -> Owner {
    let class = traefik_class(classes);
    Owner::from_annotation(class.as_deref().and_then(|class| annotation(class, ANNOTATION)))
}

pub fn owner(classes: &Cache<IngressClass>) -> Owner {
    let is_ready = classes.list().iter().any(|class| label(&**class, REPLACES).is_some());
    if is_ready { next_owner(classes) } else { Owner::BuiltIn }
}

fn names_us(class: &IngressClass) -> bool {
    if label(class, AWAITS).is_some() {
        return label(class, REPLACES).is_none();
    }
    // The field is immutable, so the classes of earlier releases keep the former name.
    [CONTROLLER, "coracle.local/ingress"].contains(&class.spec.controller.as_str())
}

pub fn class(ingress: &Ingress) -> Option<&String> {
    let annotated = || ingress.metadata.annotations.as_ref()?.get("kubernetes.io/ingress.class");
    ingress.spec.ingress_class_name.as_ref().or_else(annotated)
}

/// True if k3s's Traefik serves the Ingress, where there is one.
pub fn is_of_traefik(ingress: &Ingress, classes: &Cache<IngressClass>) -> bool {
    class(ingress).is_none_or(|name| {
        classes.find("", name).map_or(name == "traefik", |found| is_packaged(&*found))
    })
}

/// True if the built-in controller serves the Ingress.
pub fn is_ours(ingress: &Ingress, classes: &Cache<IngressClass>, owner: &Owner) -> bool {
    if *owner != Owner::BuiltIn && is_of_traefik(ingress, classes) {
        return owner.takes(namespace(ingress), name(ingress));
    }
    has_our_class(ingress, classes) && !owner.is_traefik()
}

/// True for an Ingress of the built-in controller while Traefik has the ports.
pub fn is_displaced(ingress: &Ingress, classes: &Cache<IngressClass>, owner: &Owner) -> bool {
    owner.is_traefik() && has_our_class(ingress, classes) && !is_of_traefik(ingress, classes)
}

/// True if a controller on standby leaves the Ingress to another one.
pub fn is_ceded(ingress: &Ingress, classes: &Cache<IngressClass>) -> bool {
    class(ingress).is_none() && classes.list().iter().any(|it| !names_us(it))
}

/// True without a class, for `coracle`, for each IngressClass that names this controller, and for the usual
/// classes that no other controller has.
pub fn has_our_class(ingress: &Ingress, classes: &Cache<IngressClass>) -> bool {
    class(ingress).is_none_or(|name| {
        name == CLASS
            || classes.find("", name).map_or(USUAL.contains(&name.as_str()), |it| names_us(&it))
    })
}

/// The reason why nobody serves an Ingress, with the way out. `is_on` tells if this process has `--ingress`.
pub fn unserved(
    ingress: &Ingress,
    classes: &Cache<IngressClass>,
    owner: &Owner,
    is_on: bool,
) -> Option<String> {
    if is_displaced(ingress, classes, owner) {
        // Without a conflict, a proxy that is on is about to get the ports.
        let off =
            "Traefik has replaced the built-in Ingress: set spec.ingressClassName to its class";
        return owner.problem().or((!is_on).then(|| off.to_owned()));
    }
    if !ingress.status.load_balancer.ingress.is_empty() {
        return None;
    }
    let start = "add --ingress to the cluster's flags (`coracle cluster set -- --ingress`)";
    match class(ingress) {
        // Other controllers may serve those without a class, too.
        None if classes.list().iter().any(|it| !names_us(it)) => None,
        _ if is_ours(ingress, classes, owner) => (!is_on).then(|| {
            format!("the built-in Ingress is off: {start}, or install an ingress controller")
        }),
        Some(name) if classes.find("", name).is_none() => Some(format!(
            "there is no IngressClass {name:?}: install its controller, or {}use the built-in one: \
             set spec.ingressClassName to {CLASS}, or create that IngressClass with \
             spec.controller {CONTROLLER}",
            if is_on { String::new() } else { format!("{start} and ") }
        )),
        Some(_) | None => None,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::objects::of;

    #[test]
    fn the_class_of_a_successor_is_served_until_that_takes_over() {
        let ingress: Ingress = of(json!({"metadata": {}, "spec": {"ingressClassName": "traefik"}}));
        for (label, expected) in [("other", true), (REPLACES, false)] {
            let metadata = json!({"name": "traefik", "labels": {AWAITS: "true", label: "true"}});
            let classes: Cache<IngressClass> =
                Cache::of(Some(of(json!({"metadata": metadata, "spec": {"controller": "c"}}))));
            assert_eq!(is_ours(&ingress, &classes, &owner(&classes)), expected);
            assert_eq!(unserved(&ingress, &classes, &owner(&classes), true), None);
        }
    }

    #[test]
    fn a_controller_that_replaces_ours_gets_the_ingresses_without_a_class() {
        let ingress: Ingress = of(json!({"metadata": {}, "spec": {}}));
        for (label, expected) in [("other", true), (REPLACES, false)] {
            let metadata = json!({"name": "traefik", "labels": {label: "true"}});
            let classes: Cache<IngressClass> =
                Cache::of(Some(of(json!({"metadata": metadata, "spec": {"controller": "c"}}))));
            assert_eq!(is_ours(&ingress, &classes, &owner(&classes)), expected);
        }
    }

    #[test]
    fn an_ingress_that_nobody_serves_is_told_the_way_out() {
        let (none, other) = (None, Some("k8s.io/ingress-nginx"));
        // The controller of the IngressClass nginx; the last two are the messages with and without the flag.
        for (class, controller, host, on, off) in [
            (none, none, none, none, Some("--ingress")),
            (none, none, Some("lb.test"), none, none),
            (none, other, none, none, none),
            (Some("coracle"), other, none, none, Some("--ingress")),
            (Some("kong"), none, none, Some("IngressClass \"kong\""), Some("--ingress`) and")),
            (Some("nginx"), none, none, none, Some("is off")),
            (Some("nginx"), other, none, none, none),
            (Some("nginx"), Some(CONTROLLER), none, none, Some("is off")),
        ] {
            let classes: Cache<IngressClass> = Cache::of(controller.map(|name| {
                of(json!({"metadata": {"name": "nginx"}, "spec": {"controller": name}}))
            }));
            let published = Vec::from_iter(host.map(|name| json!({"hostname": name})));
            let ingress: Ingress = of(json!({
                "metadata": {},
                "spec": {"ingressClassName": class},
                "status": {"loadBalancer": {"ingress": published}},
            }));
            for (is_on, expected) in [(true, on), (false, off)] {
                let found = unserved(&ingress, &classes, &owner(&classes), is_on);
                assert_eq!(found.is_some(), expected.is_some(), "{class:?} {controller:?}");
                assert!(found.unwrap_or_default().contains(expected.unwrap_or_default()));
            }
        }
    }
}
