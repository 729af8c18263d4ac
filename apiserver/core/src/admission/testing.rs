//! Fixtures for the tests of the plug-ins: requests and existing objects.

use std::collections::HashMap;
use std::sync::Arc;

use objects::Identity;
use resources::Status;
use resources::resource::{Resource, builtin};
use serde_json::{Value, json};

use super::{Lister, Operation, Phase, Plugins, Request};
use crate::authz::testing::FixedRoles;

/// Existing objects by plural, namespace and name.
#[derive(Default)]
pub struct World(HashMap<(String, String, String), Value>);

impl World {
    /// With the namespace `default` and its service account.
    pub fn ready() -> Self {
        Self::default().namespace("default", "Active").account("default", "default")
    }

    pub fn with(mut self, plural: &str, namespace: &str, name: &str, object: Value) -> Self {
        self.0.insert((plural.into(), namespace.into(), name.into()), object);
        self
    }

    pub fn namespace(self, name: &str, phase: &str) -> Self {
        let namespace = json!({"metadata": {"name": name}, "status": {"phase": phase}});
        self.with("namespaces", "", name, namespace)
    }

    pub fn account(self, namespace: &str, name: &str) -> Self {
        self.with("serviceaccounts", namespace, name, json!({"metadata": {"name": name}}))
    }
}

impl Lister for World {
    fn list_in(&self, plural: &str, namespace: &str) -> Box<dyn Iterator<Item = Value> + '_> {
        let mut objects = self.list("", plural);
        objects.retain(|object| object["metadata"]["namespace"] == namespace);
        Box::new(objects.into_iter().map(Arc::unwrap_or_clone))
    }

    fn node_label(&self, node: &str, key: &str) -> Option<String> {
        self.get("", "nodes", "", node)?["metadata"]["labels"][key].as_str().map(str::to_owned)
    }

    fn resource_of(&self, api_version: &str, kind: &str) -> Option<Arc<Resource>> {
        builtin().into_iter().find(|row| row.kind == kind && row.api_version() == api_version)
    }

    fn get(&self, _group: &str, plural: &str, namespace: &str, name: &str) -> Option<Value> {
        self.0.get(&(plural.into(), namespace.into(), name.into())).cloned()
    }

    fn list(&self, _group: &str, plural: &str) -> Vec<Arc<Value>> {
        let objects = self.0.iter().filter(|((kind, ..), _)| kind == plural);
        objects.map(|(_, object)| object.clone().into()).collect()
    }
}

pub struct Case {
    plugins: Plugins,
    resource: Arc<Resource>,
    operation: Operation,
    subresource: &'static str,
    namespace: &'static str,
    name: &'static str,
    identity: Identity,
    object: Option<Value>,
    old: Option<Value>,
}

impl Case {
    /// A create by an administrator, in `default` where the resource is namespaced.
    pub fn new(group: &str, plural: &str) -> Self {
        let resource = builtin()
            .into_iter()
            .find(|resource| resource.group == group && resource.plural == plural)
            .expect("in the table");
        Self {
            namespace: if resource.namespaced { "default" } else { "" },
            resource,
            operation: Operation::Create,
            subresource: "",
            name: "",
            identity: Identity::new("admin", &["system:masters"]),
            object: None,
            old: None,
            plugins: Plugins::default(),
        }
    }

    /// A create of the pod `p`.
    pub fn pod(spec: Value) -> Self {
        Self::new("", "pods").object(json!({"metadata": {"name": "p"}, "spec": spec}))
    }

    /// Makes this an update from `old` to `new`.
    pub fn update(self, old: Value, new: Value) -> Self {
        self.operation(Operation::Update).old(old).object(new)
    }

    pub fn plugins(mut self, plugins: Plugins) -> Self {
        self.plugins = plugins;
        self
    }

    pub fn operation(mut self, operation: Operation) -> Self {
        self.operation = operation;
        self
    }

    pub fn subresource(mut self, subresource: &'static str) -> Self {
        self.subresource = subresource;
        self
    }

    pub fn namespace(mut self, namespace: &'static str) -> Self {
        self.namespace = namespace;
        self
    }

    pub fn name(mut self, name: &'static str) -> Self {
        self.name = name;
        self
    }

    pub fn by(mut self, identity: Identity) -> Self {
        self.identity = identity;
        self
    }

    pub fn object(mut self, object: Value) -> Self {
        self.object = Some(object);
        self
    }

    pub fn old(mut self, old: Value) -> Self {
        self.old = Some(old);
        self
    }

    /// Runs all plug-ins: the resulting object (null for a delete), or the refusal.
    pub fn run(self, world: &World) -> Result<Value, Status> {
        self.run_with_warnings(world).map(|(object, _)| object)
    }

    /// The warnings of a request that is admitted.
    pub fn warnings(self, world: &World) -> Vec<String> {
        self.run_with_warnings(world).expect("admitted").1
    }

    fn run_with_warnings(mut self, world: &World) -> Result<(Value, Vec<String>), Status> {
        let mut request = Request {
            operation: self.operation,
            resource: &self.resource,
            subresource: self.subresource,
            namespace: self.namespace,
            name: self.name,
            identity: &self.identity,
            authorizer: &FixedRoles,
            settings: &self.plugins.settings,
            dry_run: false,
            object: self.object.as_mut(),
            old: self.old.as_ref(),
            warnings: Vec::new(),
        };
        self.plugins.run(Phase::Mutating, &mut request, world)?;
        self.plugins.run(Phase::Validating, &mut request, world)?;
        let warnings = request.warnings;
        Ok((self.object.unwrap_or(Value::Null), warnings))
    }

    /// `code message` of the refusal; `admitted` if there is none.
    pub fn outcome(self, world: &World) -> String {
        match self.run(world) {
            Ok(_) => "admitted".to_owned(),
            Err(status) => format!("{} {}", status.code, status.message),
        }
    }
}
