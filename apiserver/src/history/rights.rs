//! The user's rights to the objects that a request of the group touches.

use std::collections::HashMap;

use apiserver_core::call::Call;
use apiserver_core::journal::Record;
use apiserver_core::permission::refusal;
use apiserver_core::request::{Attributes, Path, ResourcePath};
use resources::Status;

use super::api::{self, Object};

/// Answers that a request remembers.
const REMEMBERED: usize = 4096;

pub(super) struct Rights<'c> {
    call: &'c Call,
    known: HashMap<(&'static str, [String; 5]), bool>,
}

/// The path of an ordinary request with this verb.
pub(super) fn path_of(object: &Object, verb: &str) -> ResourcePath {
    let name = if matches!(verb, "create" | "list") { "" } else { &object.name };
    let namespace = if object.is("", "namespaces") { name } else { &object.namespace };
    ResourcePath::new(&object.group, "*", &object.resource, namespace, name)
}

impl<'c> Rights<'c> {
    pub fn of(call: &'c Call) -> Self {
        Self { call, known: HashMap::new() }
    }

    /// True if the user has the request's own right in the record's namespace, and may do `verb` to its object.
    pub async fn reach(&mut self, verb: &'static str, record: &Record) -> bool {
        self.may(self.call.verb, &self.own(record.scope())).await
            && self.may(verb, &path_of(&record.into(), verb)).await
    }

    /// 403 unless the user has the request's own right in this namespace.
    pub async fn require_own(&mut self, namespace: &str) -> Result<(), Status> {
        self.require(self.call.verb, self.own(namespace)).await
    }

    /// The refusal names no object, which the user may not know of.
    pub async fn require(&mut self, verb: &'static str, path: ResourcePath) -> Result<(), Status> {
        if self.may(verb, &path).await {
            return Ok(());
        }
        let path = Path::Resource(ResourcePath { name: String::new(), ..path });
        Err(refusal(&Attributes { identity: &self.call.identity, verb, path: &path, uri_path: "" }))
    }

    pub async fn may(&mut self, verb: &'static str, path: &ResourcePath) -> bool {
        let parts = [&path.group, &path.plural, &path.subresource, &path.namespace, &path.name];
        let key = (verb, parts.map(String::clone));
        if let Some(known) = self.known.get(&key) {
            return *known;
        }
        let (identity, path) = (&self.call.identity, &Path::Resource(path.clone()));
        let attributes = Attributes { identity, verb, path, uri_path: "" };
        let is_allowed = self.call.state.decide(&attributes).await.is_allowed();
        if self.known.len() == REMEMBERED {
            self.known.clear();
        }
        self.known.insert(key, is_allowed);
        is_allowed
    }

    fn own(&self, namespace: &str) -> ResourcePath {
        ResourcePath::new(api::GROUP, "v1", &self.call.path.plural, namespace, "")
    }
}
