//! The peers of a NetworkPolicy that stand for the built-in proxy of Ingresses and Gateways.
//!
//! Charts admit visitors by admitting the pods of a controller whose place the proxy takes. A peer has to name that
//! controller: one that merely includes it, such as "all namespaces", may be meant to keep visitors out.
//!
//! The proxy enforces this rule, and the diagnosis, which also builds without the proxy, judges by it.

use objects::selector::LabelSelector;

struct Controller {
    /// Where it is usually installed.
    namespaces: &'static [&'static str],
    /// The value of [`NAME_LABELS`] on its pods.
    name: &'static str,
    component: Option<&'static str>,
}

/// The `k8s-app` of the pods that represent the proxy itself.
pub const OWN_NAME: &str = "coracle-ingress";
const SYSTEM: &str = "kube-system";
/// Stands for any other name. No selector can list this value, because it is not a valid one.
const OTHER: &str = "?";
const NAME_LABELS: [&str; 4] =
    ["app.kubernetes.io/name", "app.kubernetes.io/instance", "app", "k8s-app"];
const NAMESPACE_LABELS: [&str; 3] =
    ["kubernetes.io/metadata.name", "app.kubernetes.io/name", "name"];
const CONTROLLERS: [Controller; 4] = [
    Controller { namespaces: &[SYSTEM], name: OWN_NAME, component: None },
    Controller {
        namespaces: &["ingress-nginx", SYSTEM],
        name: "ingress-nginx",
        component: Some("controller"),
    },
    Controller { namespaces: &["traefik", SYSTEM], name: "traefik", component: None },
    Controller { namespaces: &["envoy-gateway-system"], name: "envoy", component: Some("proxy") },
];

/// True if a `podSelector` and a `namespaceSelector` select a controller, and would not under another name.
pub fn is_named_by([pods, namespaces]: &[Option<LabelSelector>; 2]) -> bool {
    // Without a `namespaceSelector`, the peer is a proxy of the application's own.
    let Some(namespaces) = namespaces else { return false };
    CONTROLLERS.iter().any(|controller| {
        let selects = |namespace: &'static str, name: &'static str| {
            namespaces.matches(|key| NAMESPACE_LABELS.contains(&key).then_some(namespace))
                && pods.iter().all(|pods| {
                    pods.matches(|key| match key {
                        "app.kubernetes.io/component" => controller.component,
                        _ => NAME_LABELS.contains(&key).then_some(name),
                    })
                })
        };
        controller.namespaces.iter().any(|&namespace| {
            let other_namespace = if namespace == SYSTEM { SYSTEM } else { OTHER };
            selects(namespace, controller.name) && !selects(other_namespace, OTHER)
        })
    })
}

/// True if a pod of `namespace` that the peer selects is the real controller, for which the proxy does not stand in.
///
/// Any tenant can give a pod a controller's labels. So the namespace has to be a controller's usual one, or one that the
/// peer singles out.
pub fn may_have_controller([_, namespaces]: &[Option<LabelSelector>; 2], namespace: &str) -> bool {
    let selects_any = namespaces
        .iter()
        .all(|selector| selector.matches(|key| NAMESPACE_LABELS.contains(&key).then_some(OTHER)));
    !selects_any || CONTROLLERS.iter().any(|controller| controller.namespaces.contains(&namespace))
}
