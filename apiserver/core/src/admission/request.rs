//! Input of the admission plug-ins.

use std::sync::Arc;

use objects::Identity;
use objects::fields::text;
use resources::Status;
use resources::resource::Resource;
use resources::resource::certificate_signing_request::GROUP;
use resources::status::Target;
use serde_json::{Map, Value};

use super::Settings;
use crate::permission::Authorizer;
use crate::request::{Attributes, Path, ResourcePath};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Operation {
    Create,
    Update,
    Delete,
    /// exec, attach, portforward and proxy, which only policies and webhooks see.
    Connect,
}

impl Operation {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Create => "CREATE",
            Self::Update => "UPDATE",
            Self::Delete => "DELETE",
            Self::Connect => "CONNECT",
        }
    }
}

/// One write. `object` is the object to be stored (for a subresource of another kind, its body),
/// `old` the stored one: a create has no `old`, a delete no `object`.
pub struct Request<'a> {
    pub operation: Operation,
    pub resource: &'a Resource,
    /// Empty for the resource itself.
    pub subresource: &'a str,
    /// Empty for cluster-scoped resources.
    pub namespace: &'a str,
    /// Empty for a create that has a generateName.
    pub name: &'a str,
    pub identity: &'a Identity,
    /// Checks further permissions of the identity.
    pub authorizer: &'a dyn Authorizer,
    pub settings: &'a Settings,
    /// True if nothing will be stored. Plug-ins with side effects must then omit them.
    pub dry_run: bool,
    pub object: Option<&'a mut Value>,
    pub old: Option<&'a Value>,
    /// Warnings for the client, if no plug-in refuses the request.
    pub warnings: Vec<String>,
}

impl Request<'_> {
    /// True for a request to this resource itself, not to a subresource.
    pub fn is(&self, group: &str, plural: &str) -> bool {
        self.is_any(group, plural) && self.subresource.is_empty()
    }

    /// True for a request to this resource or one of its subresources.
    pub fn is_any(&self, group: &str, plural: &str) -> bool {
        self.resource.group == group && self.resource.plural == plural
    }

    /// The object, if this is a create of that resource.
    pub fn created(&self, group: &str, plural: &str) -> Option<&Value> {
        self.object
            .as_deref()
            .filter(|_| self.operation == Operation::Create && self.is(group, plural))
    }

    pub fn created_mut(&mut self, group: &str, plural: &str) -> Option<&mut Value> {
        self.created(group, plural)?;
        self.object.as_deref_mut()
    }

    pub fn spec_mut(&mut self) -> Option<&mut Map<String, Value>> {
        self.object.as_deref_mut()?.get_mut("spec")?.as_object_mut()
    }

    /// The name in the request, else in the object; empty while it is still to be generated.
    pub fn object_name(&self) -> &str {
        match (self.name, self.object.as_deref()) {
            ("", Some(object)) => text(object, "metadata.name"),
            (name, _) => name,
        }
    }

    /// The name for messages, which may be a generateName. No decision may depend on it.
    pub fn shown_name(&self) -> String {
        let object = self.object.as_deref();
        [self.object_name(), object.map_or("", |object| text(object, "metadata.generateName"))]
            .into_iter()
            .find(|name| !name.is_empty())
            .unwrap_or("Unknown")
            .to_owned()
    }

    /// True if the identity has `verb` (approve, sign) for a signer: for its name, or for all of
    /// its domain.
    pub fn may_for_signer(&self, verb: &str, signer: &str) -> bool {
        let domain = signer.split('/').next().unwrap_or_default();
        [signer.to_owned(), format!("{domain}/*")].into_iter().any(|name| {
            let path = Path::Resource(ResourcePath::new(GROUP, "*", "signers", "", &name));
            let identity = self.identity;
            self.authorizer.allows(&Attributes { identity, verb, path: &path, uri_path: "" })
        })
    }

    /// 403 with upstream's text: `pods "web" is forbidden: …`.
    pub fn forbid(&self, cause: &str) -> Status {
        Status::forbidden(Target::new(self.resource, &self.shown_name()), cause)
    }
}

/// Access to other objects, by group, plural, namespace (empty for cluster-scoped ones) and name.
pub trait Lister {
    fn get(&self, group: &str, plural: &str, namespace: &str, name: &str) -> Option<Value>;

    /// As `get`, for the small core objects that most writes read: they are parsed once.
    fn get_shared(&self, plural: &str, namespace: &str, name: &str) -> Option<Arc<Value>> {
        self.get("", plural, namespace, name).map(Arc::new)
    }

    /// All objects of a resource: only for those of which clusters have few, because they stay parsed.
    fn list(&self, group: &str, plural: &str) -> Vec<Arc<Value>>;

    /// The objects of a core resource in one namespace, by name.
    fn list_in(&self, plural: &str, namespace: &str) -> Box<dyn Iterator<Item = Value> + '_>;

    /// One label, without the cost of reading the whole node.
    fn node_label(&self, node: &str, key: &str) -> Option<String>;

    /// The resource that serves objects of this `apiVersion` and `kind`.
    fn resource_of(&self, api_version: &str, kind: &str) -> Option<Arc<Resource>>;
}
