//! A custom resource as a row of the resource table.

use std::sync::Arc;

use serde_json::Value;

use super::definition::{Definition, Names, Version};
use super::schema::{Schema, fit_metadata};
use super::strategy::CustomStrategy;
use crate::resource::{Resource, Verb};
use objects::fields::text;
use objects::validation::names;

/// In the order of upstream's discovery.
const VERBS: [Verb; 8] = [
    Verb::Delete,
    Verb::DeleteCollection,
    Verb::Get,
    Verb::List,
    Verb::Patch,
    Verb::Create,
    Verb::Update,
    Verb::Watch,
];

/// Metadata that clients can change, but not through `/status`.
const WRITABLE_METADATA: [&str; 5] =
    ["annotations", "finalizers", "generateName", "labels", "ownerReferences"];

/// One version of a custom resource.
#[derive(Clone, Debug)]
pub struct CustomKind {
    pub definition: Arc<Definition>,
    /// Position in the definition's versions.
    pub version: usize,
    /// The definition is being deleted: new objects are refused.
    pub is_terminating: bool,
}

/// The row of the version in which objects are stored, served or not.
pub fn stored_row(definition: &Arc<Definition>, names: &Names) -> Resource {
    let version = definition.storage();
    CustomKind { definition: definition.clone(), version, is_terminating: true }.row(names)
}

/// The rows of the served versions, under the names that the definition was granted.
pub fn rows(definition: &Arc<Definition>, names: &Names, is_terminating: bool) -> Vec<Resource> {
    let served = (0..definition.versions.len()).filter(|at| definition.versions[*at].served);
    let kind = |version| CustomKind { definition: definition.clone(), version, is_terminating };
    served.map(|version| kind(version).row(names)).collect()
}

impl CustomKind {
    pub fn version(&self) -> &Version {
        &self.definition.versions[self.version]
    }

    pub fn schema(&self) -> &Arc<Schema> {
        self.definition.schema(self.version)
    }

    /// True if objects are stored in this version.
    pub fn is_stored(&self) -> bool {
        self.version().storage
    }

    fn row(self, names: &Names) -> Resource {
        let definition = self.definition.clone();
        let version = &definition.versions[self.version];
        let (group, plural) = (definition.group.clone(), names.plural.clone());
        let owned = |texts: &[String]| texts.iter().map(|text| text.clone().into()).collect();
        let mut base = Resource::row("", "", crate::resource::Plain);
        if version.has_status {
            base = base.status();
        }
        if version.scale.is_some() {
            base = base.scale();
        }
        Resource {
            version: version.name.clone().into(),
            kind: names.kind.clone().into(),
            singular: names.singular.clone().into(),
            short_names: owned(&names.short_names),
            categories: owned(&names.categories),
            namespaced: definition.namespaced,
            verbs: VERBS.to_vec(),
            columns: super::columns::columns(version),
            selectable_fields: definition
                .selectable
                .iter()
                .map(|(name, _)| name.clone().into())
                .collect(),
            name_check: names::dns1123_subdomain,
            has_generation: true,
            status_keeps: WRITABLE_METADATA.map(Into::into).into(),
            updates_any_version: false,
            deprecation: version.deprecation.clone().map(Into::into),
            storage_prefix: format!("/registry/{group}/{plural}").into(),
            strategy: Arc::new(CustomStrategy::new(self.clone())),
            list_kind: Some(names.list_kind.clone().into()),
            group: group.into(),
            plural: plural.into(),
            custom: Some(self),
            ..base
        }
    }

    /// Takes a sent object of this version: checks its metadata, removes unknown fields and nulls.
    /// Returns the paths of unknown fields.
    pub fn fit(&self, object: &mut Value) -> Result<Vec<String>, String> {
        let schema = self.schema();
        let mut unknown = Vec::new();
        if let Some(metadata) = object.get_mut("metadata") {
            let names = fit_metadata(metadata).map_err(|error| error.to_string())?;
            unknown.extend(names.into_iter().map(|name| format!("metadata.{name}")));
        }
        if !self.definition.preserves_unknown {
            unknown.extend(schema.prune(object));
            schema.drop_nulls(object);
        }
        unknown.extend(schema.fit_embedded(object).map_err(|error| error.to_string())?);
        whole_numbers(object);
        Ok(unknown)
    }

    /// The same for the result of an apply. As upstream, a null stays, and validation refuses it.
    pub fn fit_applied(&self, object: &mut Value) -> Result<(), String> {
        if let Some(metadata) = object.get_mut("metadata") {
            fit_metadata(metadata).map_err(|error| error.to_string())?;
        }
        if !self.definition.preserves_unknown {
            self.schema().prune(object);
        }
        self.schema().fit_embedded(object).map_err(|error| error.to_string())?;
        whole_numbers(object);
        Ok(())
    }

    /// A stored object in this version. As upstream, it has the fields and defaults of the schema that
    /// it was stored with, as far as this version's schema has them too. Where a webhook converts,
    /// it stays in the version that it has.
    pub fn read_stored(&self, mut object: Value) -> Value {
        let stored = text(&object, "apiVersion").rsplit('/').next().unwrap_or_default();
        if let Some(version) = self.definition.position(stored) {
            self.coerce(version, &mut object);
            self.definition.schema(version).set_defaults_on_read(&mut object);
            if version == self.version {
                return object;
            }
        }
        if self.definition.webhook.is_none() {
            self.rename(self.version, &mut object);
            self.coerce(self.version, &mut object);
        }
        object
    }

    /// An object of this version in the form in which it is stored.
    pub fn to_stored(&self, object: &Value) -> Value {
        let mut object = object.clone();
        if !self.is_stored() {
            self.rename(self.definition.storage(), &mut object);
            self.coerce(self.definition.storage(), &mut object);
        }
        object
    }

    /// The kind in which objects are stored, for the cache.
    pub fn stored(&self) -> Self {
        Self { version: self.definition.storage(), ..self.clone() }
    }

    fn rename(&self, version: usize, object: &mut Value) {
        object["apiVersion"] = self.definition.api_version(version).into();
    }

    /// Removes what the schema of a version does not have.
    pub fn coerce(&self, version: usize, object: &mut Value) {
        if !self.definition.preserves_unknown {
            let schema = self.definition.schema(version);
            schema.prune(object);
            schema.drop_nulls(object);
        }
    }
}

/// Writes whole numbers without a fraction, as upstream: `1.0` and `1e2` are integers.
fn whole_numbers(value: &mut Value) {
    match value {
        Value::Number(number) if number.is_f64() => {
            let number = number.as_f64().unwrap_or_default();
            if number.fract() == 0.0 && number.abs() < i64::MAX as f64 {
                *value = Value::from(number as i64);
            }
        }
        Value::Array(elements) => elements.iter_mut().for_each(whole_numbers),
        Value::Object(members) => members.values_mut().for_each(whole_numbers),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}
