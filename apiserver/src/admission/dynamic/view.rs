//! The objects of a write in the version that a webhook or policy asks for, and the way back.

use std::sync::{Arc, OnceLock};

use apiserver_core::cache::Entry;
use apiserver_core::registry::{FieldValidation, Kind, check_size, fit_schema, set_defaults};
use cel::Variables;
use objects::fields::{ensure, restore};
use objects::schema::Schema;
use resources::Status;
use serde_json::Value;

use super::Attempt;
use super::authorizer::Checks;

pub struct View<'a> {
    pub version: &'a Kind,
    pub request: Value,
    pub object: Value,
    pub old: Value,
    namespace: Option<Arc<Entry>>,
    namespace_object: OnceLock<Value>,
    checks: Checks<'a>,
}

impl View<'_> {
    /// The variables of a message expression: all but `authorizer`.
    pub fn plain_variables<'v>(&'v self, params: &'v Value) -> Variables<'v> {
        let namespace = self.namespace_object.get_or_init(|| {
            let entry = self.namespace.as_deref();
            entry.map(|entry| versioned(entry, entry.resident_object())).unwrap_or_default()
        });
        Variables::new()
            .json("object", &self.object)
            .json("oldObject", &self.old)
            .json("request", &self.request)
            .json("namespaceObject", namespace)
            .json("params", params)
    }

    pub fn variables<'v>(&'v self, params: &'v Value) -> Variables<'v> {
        self.checks.bind(self.plain_variables(params), &self.request)
    }
}

/// A cached object with its resourceVersion.
pub(super) fn versioned(entry: &Entry, object: Option<Value>) -> Value {
    let mut object = object.unwrap_or_default();
    object["metadata"]["resourceVersion"] = entry.mod_revision.to_string().into();
    object
}

impl<'a> Attempt<'a> {
    pub(super) async fn view(&mut self, version: &'a Kind) -> Result<Arc<View<'a>>, Status> {
        if let Some(view) = self.views.iter().find(|view| std::ptr::eq(view.version, version)) {
            return Ok(view.clone());
        }
        let (managed, old_managed) = self.write.managed;
        let view = Arc::new(View {
            version,
            request: self.request(version),
            object: self.show(self.object.as_deref(), managed, version).await?,
            old: self.show(self.write.old, old_managed, version).await?,
            namespace: self.namespace.clone(),
            namespace_object: OnceLock::new(),
            checks: Checks {
                authorizer: &*self.registry.authorizer,
                identity: self.write.scope.identity,
            },
        });
        self.views.push(view.clone());
        Ok(view)
    }

    async fn show(
        &self,
        object: Option<&Value>,
        managed: &str,
        version: &Kind,
    ) -> Result<Value, Status> {
        let Some(object) = object else { return Ok(Value::Null) };
        let mut shown = match self.foreign_kind() {
            Some((_, _, "Scale")) => self.write.scope.kind.scale_of(object),
            Some(_) => return Ok(object.clone()),
            None => {
                let mut shown =
                    self.convert_custom(version.view(object).into_owned(), version).await?;
                if let Ok(managed) = serde_json::from_str(managed) {
                    shown["metadata"]["managedFields"] = managed;
                }
                shown
            }
        };
        if self.write.old.is_some() {
            shown["metadata"]["resourceVersion"] = self.write.revision.to_string().into();
        }
        Ok(shown)
    }

    /// A custom object in another version. Other objects stay as they are.
    pub(super) async fn convert_custom(&self, object: Value, to: &Kind) -> Result<Value, Status> {
        if let Some(converter) = &to.converter {
            return converter.object(self.registry, object, &to.row.api_version()).await;
        }
        match &to.row.custom {
            Some(custom) if object["apiVersion"] != to.row.api_version() => {
                Ok(custom.read_stored(object))
            }
            _ => Ok(object),
        }
    }

    pub(super) fn foreign_schema(&self) -> Option<&'static Schema> {
        self.foreign_kind()
            .and_then(|(group, version, kind)| objects::schema::lookup(group, version, kind))
    }

    /// Replaces the object by a patched view of it. Returns true if that changes it.
    pub(super) async fn take(
        &mut self,
        view: &View<'_>,
        mut patched: Value,
    ) -> Result<bool, Status> {
        if patched == view.object {
            return Ok(false);
        }
        if ["apiVersion", "kind"].iter().any(|field| patched[field] != view.object[field]) {
            return Err(Status::internal("admission cannot change apiVersion or kind"));
        }
        if let Some(schema) = self.foreign_schema() {
            schema.check_types(&patched).map_err(|error| Status::internal(error.to_string()))?;
            schema.prune(&mut patched);
            schema.default(&mut patched);
        }
        let Some(before) = self.object.as_deref() else { return Ok(false) };
        let after = match self.foreign_kind() {
            Some((_, _, "Scale")) => self.write.scope.kind.scaled(before, &patched)?,
            Some(_) => check_size(&patched, None).map(|()| patched)?,
            None => self.stored(view.version, patched, before).await?,
        };
        let Some(object) = self.object.as_deref_mut().filter(|object| **object != after) else {
            return Ok(false);
        };
        *object = after;
        self.views.clear();
        Ok(true)
    }

    /// A patched object as the write path has it: pruned, defaulted, and without what `show` added.
    async fn stored(
        &self,
        version: &Kind,
        mut patched: Value,
        before: &Value,
    ) -> Result<Value, Status> {
        fit_schema(version, &mut patched, Vec::new(), FieldValidation::Ignore)
            .map_err(Status::internal)?;
        if let Some(metadata) = ensure(&mut patched, "metadata") {
            metadata.remove("managedFields");
        }
        restore(&mut patched["metadata"], &before["metadata"], "resourceVersion");
        let scope = self.write.scope;
        let mut object = self.convert_custom(version.to_stored(patched), scope.kind).await?;
        set_defaults(scope, &mut object, self.write.old)?;
        Ok(object)
    }
}
