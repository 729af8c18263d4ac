//! Traefik's own configuration: the arguments of its pods, and the rules of its routes.

use k8s_openapi::NamespaceResourceScope as Namespaced;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use objects::view::view;
use serde::Deserialize;
use serde_json::Value;

#[view("core.v1.Pod")]
#[derive(Clone, Debug, Deserialize)]
pub struct Program {
    #[serde(deserialize_with = "client::light::light_metadata")]
    pub metadata: ObjectMeta,
    spec: Spec,
}
client::light_resource!(Program, "", "v1", "Pod", "pods", Namespaced);

#[view("core.v1.PodSpec")]
#[derive(Clone, Debug, Default, Deserialize)]
struct Spec {
    containers: Vec<Container>,
}

#[view("core.v1.Container")]
#[derive(Clone, Debug, Deserialize)]
struct Container {
    args: Vec<String>,
}

impl Program {
    /// The names of the options that are not switched off. Their values may be secret.
    pub fn options(&self) -> impl Iterator<Item = String> {
        let arguments = self.spec.containers.iter().flat_map(|container| &container.args);
        let set = arguments.filter(|argument| !argument.ends_with("=false"));
        set.filter_map(|argument| argument.split('=').next()).map(str::to_ascii_lowercase)
    }
}

/// The names in the matchers `Host` and `HostSNI` of one of an IngressRoute's routes.
pub fn hosts_of(route: &Value) -> Vec<String> {
    let rule = route["match"].as_str().unwrap_or_default();
    let arguments = ["Host(", "HostSNI("].into_iter().flat_map(|start| rule.split(start).skip(1));
    let names = arguments.flat_map(|rest| rest.split(')').next().unwrap_or_default().split(','));
    let names = names.map(|name| name.trim().trim_matches(['`', '"']).to_ascii_lowercase());
    names.filter(|name| !name.is_empty() && name != "*").collect()
}

/// True for a route whose middlewares apply to hosts that it does not name.
pub fn guards_unnamed_hosts(route: &Value) -> bool {
    let has_pattern = route["match"].as_str().is_some_and(|rule| rule.contains("HostRegexp("));
    route["middlewares"].as_array().is_some_and(|all| !all.is_empty())
        && (has_pattern || hosts_of(route).is_empty())
}
