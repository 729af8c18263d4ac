//! Decisions for nodes, from the caches.
//!
//! Upstream keeps a graph of all references. Here the only index is the cache's of pods by node, and the few
//! pods of one node and namespace are read when it asks: kubelets ask once per pod and object.
//! An object that cannot be read grants nothing.

use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use objects::Identity;
use objects::fields::text;
use objects::object::decode;
use serde_json::Value;

use super::policy::{Condition, condition};
use super::references::{pod_uses, volume_uses};
use crate::authz::default_roles::default_rules;
use crate::cache::{Entry, ResourceCache};
use crate::permission::rule::Rule;
use crate::permission::{Authorizer, Decision, Rules};
use crate::registry::Served;
use crate::request::{Attributes, Path, ResourcePath};

const CLAIMS: &str = "persistentvolumeclaims";

pub struct NodeAuthorizer {
    served: Arc<Served>,
    pods: Arc<ResourceCache>,
    rules: OnceLock<Vec<Rule>>,
}

fn node_of(identity: &Identity) -> Option<&str> {
    identity.user.strip_prefix("system:node:").filter(|_| identity.is_in("system:nodes"))
}

/// True for a volume whose files lie on this node. Its kubelet reads it before it saves or deletes them.
fn holds(node: &str, volume: &Value) -> bool {
    objects::local_volume::host(volume).or_else(|| objects::local_volume::pinned_node(volume))
        == Some(node)
}

/// The object, if a name occurs in it. That test saves parsing most.
fn mentioning(entry: &Entry, name: &str) -> Option<Value> {
    let value = entry.value().ok()?;
    let json = str::from_utf8(&value).ok().filter(|json| json.contains(name))?;
    Some(decode(json.as_bytes()).ok()?.0)
}

impl NodeAuthorizer {
    pub fn new(served: Arc<Served>) -> Option<Self> {
        let pods = served.resource("", "pods")?.cache.clone();
        Some(Self { served, pods, rules: OnceLock::new() })
    }

    fn is_related(&self, node: &str, path: &ResourcePath) -> bool {
        let ResourcePath { group, plural, namespace, name, .. } = path;
        let object = || self.served.resource(group, plural)?.cached(namespace, name).ok()?;
        match plural.as_str() {
            "pods" | "volumeattachments" | "resourceslices" | "podcertificaterequests" => {
                object().is_some_and(|object| text(&object, "spec.nodeName") == node)
            }
            "persistentvolumes" => {
                object().is_some_and(|volume| holds(node, &volume) || self.mounts(node, &volume))
            }
            _ => {
                self.has_pod_using(node, plural, namespace, name)
                    || plural == "secrets" && self.has_volume_using(node, namespace, name)
            }
        }
    }

    fn has_pod_using(&self, node: &str, plural: &str, namespace: &str, name: &str) -> bool {
        let keys = Bytes::from(format!("{namespace}/"))..Bytes::from(format!("{namespace}0"));
        let on_node = self.pods.on_node(node);
        let pods = on_node.range(keys).map(|(_, pod)| pod);
        // The name of an ephemeral volume's claim is not in the pod.
        pods.filter_map(|pod| mentioning(pod, if plural == CLAIMS { "" } else { name }))
            .any(|pod| pod_uses(&pod, plural, name))
    }

    fn mounts(&self, node: &str, volume: &Value) -> bool {
        let claim = text(volume, "spec.claimRef.name");
        let namespace = text(volume, "spec.claimRef.namespace");
        !claim.is_empty() && self.has_pod_using(node, CLAIMS, namespace, claim)
    }

    fn has_volume_using(&self, node: &str, namespace: &str, secret: &str) -> bool {
        let Some(kind) = self.served.resource("", "persistentvolumes") else { return false };
        let volumes = kind.cache.snapshot(0).objects;
        volumes
            .values()
            .filter_map(|volume| mentioning(volume, secret))
            .any(|volume| volume_uses(&volume, namespace, secret) && self.mounts(node, &volume))
    }

    fn check(&self, attributes: &Attributes<'_>) -> Result<(), String> {
        let node = node_of(attributes.identity).ok_or_else(String::new)?;
        if node.is_empty() {
            return Err(format!("unknown node for user {:?}", attributes.identity.user));
        }
        let Path::Resource(path) = attributes.path else { return Err(String::new()) };
        match condition(node, attributes.verb, path) {
            Condition::Always => Ok(()),
            Condition::Never(reason) => Err(reason),
            Condition::Related if path.name.is_empty() => Err("No Object name found".to_owned()),
            Condition::Related if self.is_related(node, path) => Ok(()),
            Condition::Related => {
                Err(format!("no relationship found between node '{node}' and this object"))
            }
            Condition::InRole => {
                let rules = self.rules.get_or_init(|| default_rules("system:node"));
                if rules.iter().any(|rule| rule.allows(attributes)) {
                    Ok(())
                } else {
                    Err(String::new())
                }
            }
        }
    }
}

impl Authorizer for NodeAuthorizer {
    fn decide(&self, attributes: &Attributes<'_>) -> Decision {
        self.check(attributes)
            .map_or_else(Decision::NoOpinion, |()| Decision::Allow(Arc::default()))
    }

    fn rules(&self, identity: &Identity, _namespace: &str) -> Rules {
        if node_of(identity).is_none() {
            return Rules::default();
        }
        let errors = vec!["node authorizer does not support user rule resolution".to_owned()];
        Rules { rules: Vec::new(), incomplete: true, errors }
    }
}
