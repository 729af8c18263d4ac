//! One phase of one attempt at a write, as webhooks and policies see it.

use std::sync::Arc;

use apiserver_core::admission::Operation;
use apiserver_core::cache::{DamagedObject, Entry};
use apiserver_core::registry::{
    FieldValidation, Kind, Propagation, Registry, Scope, Served, Write,
};
use base::order::Order;
use objects::fields::text;
use resources::Status;
use serde_json::{Value, json};

use super::matching::Matcher;
use super::view::View;

/// The options of a write, as an AdmissionRequest has them.
fn request_options(write: &Write<'_>) -> Value {
    let kind = match write.operation {
        Operation::Create => "CreateOptions",
        Operation::Update => "UpdateOptions",
        Operation::Delete => "DeleteOptions",
        Operation::Connect => return Value::Null,
    };
    let sent = write.scope.options;
    let validation = match sent.field_validation {
        FieldValidation::Ignore => Some("Ignore"),
        FieldValidation::Strict => Some("Strict"),
        FieldValidation::Warn => None,
    };
    let mut options = json!({"kind": kind, "apiVersion": "meta.k8s.io/v1",
        "dryRun": sent.dry_run.then_some(["All"]), "fieldValidation": validation,
        "fieldManager": present(&sent.field_manager)});
    if let Some(delete) = write.delete {
        let policy = delete.propagation.map(|policy| match policy {
            Propagation::Background => "Background",
            Propagation::Foreground => "Foreground",
            Propagation::Orphan => "Orphan",
        });
        options["propagationPolicy"] = policy.into();
        options["gracePeriodSeconds"] = delete.grace_period_seconds.into();
        let (uid, version) = (&delete.preconditions.uid, &delete.preconditions.resource_version);
        if uid.is_some() || version.is_some() {
            options["preconditions"] = json!({"uid": uid, "resourceVersion": version});
        }
    }
    objects::object::drop_nulls(&mut options);
    options
}

fn present(text: &str) -> Option<&str> {
    (!text.is_empty()).then_some(text)
}

pub struct Attempt<'a> {
    pub(super) registry: &'a Registry,
    pub(super) write: Write<'a>,
    pub(super) object: Option<&'a mut Value>,
    pub(super) warnings: &'a mut Vec<String>,
    pub(super) namespace: Option<Arc<Entry>>,
    /// The versions of the resource, the requested one first.
    versions: Vec<&'a Kind>,
    /// Views of the object since its last change.
    pub(super) views: Vec<Arc<View<'a>>>,
}

impl<'a> Attempt<'a> {
    pub fn new(
        registry: &'a Registry,
        served: &'a Served,
        write: Write<'a>,
        object: Option<&'a mut Value>,
        warnings: &'a mut Vec<String>,
    ) -> Result<Self, DamagedObject> {
        let Scope { asked, namespace, subresource, .. } = *write.scope;
        let mut versions: Vec<&Kind> = served
            .kinds()
            .map(Arc::as_ref)
            .filter(|kind| kind.cache.prefix() == asked.cache.prefix())
            .filter(|kind| subresource.is_empty() || kind.row.subresource(subresource).is_some())
            .collect();
        versions.order_by(|a, b| a.row.version.cmp(&b.row.version));
        versions.insert(0, asked);
        let namespace =
            served.resource("", "namespaces").and_then(|kind| kind.cache.get(namespace.as_bytes()));
        namespace.as_deref().map_or(Ok(()), Entry::check_not_lost)?;
        Ok(Self { registry, write, object, warnings, namespace, versions, views: Vec::new() })
    }

    fn field(&self, path: &str) -> Option<&str> {
        present(text(self.object.as_deref()?, path))
    }

    /// Empty until a name has been generated.
    fn name(&self) -> &str {
        present(self.write.scope.name).or_else(|| self.field("metadata.name")).unwrap_or_default()
    }

    pub(super) fn forbid(&self, cause: &str) -> Status {
        let name = present(self.name()).or_else(|| self.field("metadata.generateName"));
        Status::forbidden(self.write.scope.asked.target(name.unwrap_or("Unknown")), cause)
    }

    /// The version in which `matcher` wants this write; `None` if it does not match.
    pub(super) fn matched(&self, matcher: &Matcher) -> Option<&'a Kind> {
        let Write { scope, operation, old, .. } = self.write;
        let rows = self.versions.iter().map(|kind| &*kind.row);
        let position = matcher.position(rows, operation, scope.subresource, self.name())?;
        let objects = [self.object.as_deref(), old];
        let in_namespace = if scope.kind.is("", "namespaces") {
            let namespace = objects[0].filter(|_| scope.subresource.is_empty()).or(old)?;
            matcher.namespaces.matches(|key| namespace["metadata"]["labels"][key].as_str())
        } else {
            scope.namespace.is_empty()
                || matcher.namespaces.matches(|key| self.namespace.as_ref()?.label(key))
        };
        // A Scale has no labels, and the options of a connection cannot have any.
        let is_selected = match (operation, scope.subresource) {
            (Operation::Connect, _) => matcher.objects.is_everything(),
            (_, "scale") => matcher.objects.matches(|_| None),
            _ => objects.into_iter().flatten().any(|object| {
                matcher.objects.matches(|key| object["metadata"]["labels"][key].as_str())
            }),
        };
        (in_namespace && is_selected).then_some(self.versions[position])
    }

    /// The AdmissionRequest for a version, without uid and objects.
    pub(super) fn request(&self, version: &Kind) -> Value {
        let Scope { asked, identity, subresource, namespace, options, .. } = *self.write.scope;
        let kind = |of: &Kind| {
            let row = &of.row;
            let (group, version, kind) =
                self.foreign_kind().unwrap_or((&row.group, &row.version, &row.kind));
            json!({"group": group, "version": version, "kind": kind})
        };
        let resource = |Kind { row, .. }: &Kind| json!({"group": row.group, "version": row.version, "resource": row.plural});
        let namespace = if asked.is("", "namespaces") { self.name() } else { namespace };
        let mut request = json!({
            "kind": kind(version), "requestKind": kind(asked),
            "resource": resource(version), "requestResource": resource(asked),
            "subResource": present(subresource), "requestSubResource": present(subresource),
            "name": present(self.name()), "namespace": present(namespace),
            "operation": self.write.operation.as_str(),
            "userInfo": {"username": identity.user, "uid": present(&identity.uid),
                "groups": identity.groups,
                "extra": (!identity.extra.is_empty()).then_some(&identity.extra)},
            "dryRun": options.dry_run,
        });
        objects::object::drop_nulls(&mut request);
        request["options"] = request_options(&self.write);
        request
    }

    /// Group, version and kind of a subresource's objects, if they are not the resource's.
    pub(super) fn foreign_kind(&self) -> Option<(&str, &str, &str)> {
        match (self.write.operation, self.write.scope.subresource) {
            (_, "scale") => Some(("autoscaling", "v1", "Scale")),
            (Operation::Update | Operation::Delete, _) | (_, "") => None,
            (Operation::Create | Operation::Connect, _) => {
                let api_version = self.field("apiVersion")?;
                let (group, version) = api_version.split_once('/').unwrap_or(("", api_version));
                Some((group, version, self.field("kind")?))
            }
        }
    }
}
