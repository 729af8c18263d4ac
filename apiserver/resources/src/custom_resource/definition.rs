//! A CustomResourceDefinition, parsed from its stored text.
//!
//! Schemas stay in that text, which the cache has anyway, until a resource is used.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::ops::Range;
use std::sync::{Arc, OnceLock, PoisonError, RwLock};

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use serde_json::value::RawValue;

use super::Schema;
use crate::apply::Shape;
use crate::json_path::JsonPath;

/// Finalizer that keeps a definition until its objects are gone.
pub const CLEANUP_FINALIZER: &str = "customresourcecleanup.apiextensions.k8s.io";

#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Names {
    pub plural: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub singular: String,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub short_names: Vec<String>,
    pub kind: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub list_kind: String,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub categories: Vec<String>,
}

#[derive(Debug)]
pub struct Definition {
    pub group: String,
    pub names: Names,
    pub namespaced: bool,
    /// Set in definitions of long ago only, whose schemas need not be structural: nothing is pruned.
    pub preserves_unknown: bool,
    /// `spec.conversion.webhook`, if one converts the versions.
    pub webhook: Option<Value>,
    pub versions: Vec<Version>,
    /// Fields that can be selected in any version, with their paths.
    pub selectable: Vec<(String, JsonPath)>,
    /// Changes with the spec.
    pub digest: u64,
    /// The JSON of the spec, a slice of the stored definition.
    spec: RwLock<Bytes>,
}

#[derive(Debug)]
pub struct Version {
    pub name: String,
    pub served: bool,
    pub storage: bool,
    /// Text of the warning, if the version is deprecated.
    pub deprecation: Option<String>,
    pub has_status: bool,
    pub scale: Option<Scale>,
    pub columns: Vec<PrinterColumn>,
    /// Paths of the fields that can be selected in this version: `.spec.color`.
    pub selectable: Vec<String>,
    /// Position of the schema in the spec's JSON.
    schema_text: Option<Range<usize>>,
    schema: OnceLock<Arc<Schema>>,
}

/// Paths of the fields behind `/scale`: `.spec.replicas`.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Scale {
    pub spec_replicas_path: String,
    pub status_replicas_path: String,
    #[serde(default)]
    pub label_selector_path: String,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct PrinterColumn {
    pub name: String,
    #[serde(rename = "type")]
    pub kind: String,
    pub format: String,
    pub description: String,
    pub priority: i32,
    pub json_path: String,
}

impl Definition {
    /// Reads a stored CustomResourceDefinition.
    pub fn read(value: &Bytes) -> Result<Self, serde_json::Error> {
        let text = spec_text(value)?;
        let spec: Spec<'_> = serde_json::from_slice(&text)?;
        let mut selectable = Vec::new();
        for SelectableField { json_path } in spec.versions.iter().flat_map(|v| &v.selectable_fields)
        {
            let name = json_path.trim_start_matches('.').to_owned();
            if let (Ok(path), false) =
                (JsonPath::parse(json_path), selectable.iter().any(|(known, _)| *known == name))
            {
                selectable.push((name, path));
            }
        }
        let deprecations: Vec<_> = spec.versions.iter().map(|v| spec.deprecation(v)).collect();
        let versions = spec.versions.into_iter().zip(deprecations);
        let versions = versions.map(|(version, deprecation)| version.read(&text, deprecation));
        Ok(Self {
            namespaced: spec.scope == "Namespaced",
            preserves_unknown: spec.preserve_unknown_fields,
            webhook: spec.conversion.webhook.filter(|_| spec.conversion.strategy == "Webhook"),
            versions: versions.collect(),
            group: spec.group,
            names: spec.names,
            selectable,
            digest: digest(&text),
            spec: RwLock::new(text.clone()),
        })
    }

    /// Refers to a newer text from now on, so that the old one can be freed. False if the spec is
    /// another one.
    pub fn adopt(&self, value: &Bytes) -> bool {
        let Ok(text) = spec_text(value) else { return false };
        let is_same = digest(&text) == self.digest;
        if is_same {
            *self.spec.write().unwrap_or_else(PoisonError::into_inner) = text;
        }
        is_same
    }

    pub fn position(&self, version: &str) -> Option<usize> {
        self.versions.iter().position(|known| known.name == version)
    }

    /// The position of `example.com/v1`.
    pub fn find(&self, api_version: &str) -> Option<usize> {
        self.position(api_version.strip_prefix(&self.group)?.strip_prefix('/')?)
    }

    pub fn api_version(&self, version: usize) -> String {
        format!("{}/{}", self.group, self.versions[version].name)
    }

    /// Shape of a version for server-side apply.
    pub fn shape(&self, version: usize) -> Shape<'_> {
        if self.preserves_unknown {
            Shape::Unknown { atomic: false }
        } else {
            self.schema(version).shape()
        }
    }

    /// The version that objects are stored in.
    pub fn storage(&self) -> usize {
        self.versions.iter().position(|version| version.storage).unwrap_or(0)
    }

    /// The schema of a version, compiled at the first call. Versions with the same text share one.
    pub fn schema(&self, version: usize) -> &Arc<Schema> {
        self.versions[version].schema.get_or_init(|| {
            let text = self.schema_text(version);
            let is_same = |other: &usize| self.schema_text(*other) == text;
            match (0..version).find(is_same) {
                Some(other) => self.schema(other).clone(),
                None => Schema::read(&self.schema_json(version)),
            }
        })
    }

    /// The schema of a version as it was written.
    pub fn schema_json(&self, version: usize) -> Value {
        self.schema_text(version)
            .and_then(|text| serde_json::from_slice(&text).ok())
            .unwrap_or_default()
    }

    fn schema_text(&self, version: usize) -> Option<Bytes> {
        let spec = self.spec.read().unwrap_or_else(PoisonError::into_inner);
        Some(spec.slice(self.versions[version].schema_text.clone()?))
    }
}

fn spec_text(value: &Bytes) -> Result<Bytes, serde_json::Error> {
    let Stored { spec } = serde_json::from_slice(value)?;
    Ok(value.slice_ref(spec.get().as_bytes()))
}

fn digest(text: &Bytes) -> u64 {
    let mut hasher = DefaultHasher::new();
    text.hash(&mut hasher);
    hasher.finish()
}

#[derive(Deserialize)]
struct Stored<'a> {
    #[serde(borrow)]
    spec: &'a RawValue,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Spec<'a> {
    group: String,
    names: Names,
    scope: String,
    preserve_unknown_fields: bool,
    conversion: Conversion,
    #[serde(borrow)]
    versions: Vec<StoredVersion<'a>>,
}

#[derive(Default, Deserialize)]
struct Conversion {
    #[serde(default)]
    strategy: String,
    webhook: Option<Value>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct StoredVersion<'a> {
    name: String,
    #[serde(default)]
    served: bool,
    #[serde(default)]
    storage: bool,
    #[serde(default)]
    deprecated: bool,
    deprecation_warning: Option<String>,
    #[serde(borrow)]
    schema: Option<StoredSchema<'a>>,
    subresources: Option<Subresources>,
    #[serde(default)]
    additional_printer_columns: Vec<PrinterColumn>,
    #[serde(default)]
    selectable_fields: Vec<SelectableField>,
}

#[derive(Deserialize)]
struct StoredSchema<'a> {
    #[serde(borrow, rename = "openAPIV3Schema")]
    text: Option<&'a RawValue>,
}

#[derive(Deserialize)]
struct Subresources {
    status: Option<serde::de::IgnoredAny>,
    scale: Option<Scale>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct SelectableField {
    json_path: String,
}

impl Spec<'_> {
    /// The warning about a deprecated version. Without a text of its own it names the newest version
    /// that is not deprecated, if that is newer.
    fn deprecation(&self, version: &StoredVersion<'_>) -> Option<String> {
        if !version.deprecated {
            return None;
        }
        if let Some(warning) = &version.deprecation_warning {
            return Some(warning.clone());
        }
        let (group, kind) = (&self.group, &self.names.kind);
        let others = self.versions.iter().filter(|other| other.served && !other.deprecated);
        let newest = others.map(|other| other.name.as_str()).max_by_key(|name| priority(name));
        let better = newest.filter(|newest| priority(newest) > priority(&version.name));
        let advice = better.map(|newest| format!("; use {group}/{newest} {kind}"));
        let name = &version.name;
        Some(format!("{group}/{name} {kind} is deprecated{}", advice.unwrap_or_default()))
    }
}

impl StoredVersion<'_> {
    /// `spec` is the text that this was read from.
    fn read(self, spec: &Bytes, deprecation: Option<String>) -> Version {
        let text = self.schema.and_then(|schema| schema.text).map(|text| {
            // The borrowed text points into `spec`, so its offset is the difference of addresses.
            let start = text.get().as_ptr() as usize - spec.as_ptr() as usize;
            start..start + text.get().len()
        });
        let subresources = self.subresources.unwrap_or(Subresources { status: None, scale: None });
        Version {
            name: self.name,
            served: self.served,
            storage: self.storage,
            deprecation,
            has_status: subresources.status.is_some(),
            scale: subresources.scale,
            columns: self.additional_printer_columns,
            selectable: self.selectable_fields.into_iter().map(|field| field.json_path).collect(),
            schema_text: text,
            schema: OnceLock::new(),
        }
    }
}

/// Order of versions, the best last: stable ones, betas, alphas, others; higher numbers are better.
pub fn priority(version: &str) -> (u8, u64, u64, std::cmp::Reverse<String>) {
    let parsed = || {
        let numbers = version.strip_prefix('v')?;
        let end = numbers.find(|digit: char| !digit.is_ascii_digit()).unwrap_or(numbers.len());
        let (major, rest) = numbers.split_at(end);
        let major = major.parse::<u64>().ok()?;
        let (stage, minor) = match rest {
            "" => return Some((3, major, 0)),
            _ => match (rest.strip_prefix("beta"), rest.strip_prefix("alpha")) {
                (Some(minor), _) => (2, minor),
                (None, Some(minor)) => (1, minor),
                (None, None) => return None,
            },
        };
        Some((stage, major, minor.parse().ok()?))
    };
    match parsed() {
        Some((stage, major, minor)) => (stage, major, minor, std::cmp::Reverse(String::new())),
        None => (0, 0, 0, std::cmp::Reverse(version.to_owned())),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use objects::object::encode;

    #[test]
    fn a_definition_is_read_from_its_text() {
        let schema = json!({"openAPIV3Schema": {"type": "object", "properties": {"spec": {"type": "object"}}}});
        let version = |name: &str, deprecated: bool| {
            json!({"name": name, "served": true, "storage": name == "v1", "schema": schema,
                "deprecated": deprecated, "selectableFields": [{"jsonPath": ".spec.a"}],
                "subresources": {"status": {}, "scale": {
                    "specReplicasPath": ".spec.r", "statusReplicasPath": ".status.r"}}})
        };
        let stored = encode(&json!({
            "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
            "metadata": {"name": "widgets.example.com"},
            "spec": {"group": "example.com", "scope": "Namespaced",
                "names": {"plural": "widgets", "kind": "Widget"},
                "versions": [version("v1beta1", true), version("v1", false)]},
        }));
        let stored = Bytes::from(stored);
        let definition = Definition::read(&stored).unwrap();
        assert!(definition.adopt(&Bytes::copy_from_slice(&stored)));
        assert!(!definition.adopt(&Bytes::from_static(b"{\"spec\":{}}")));
        assert_eq!((definition.storage(), definition.position("v1")), (1, Some(1)));
        assert!(definition.namespaced && definition.webhook.is_none());
        assert_eq!(definition.selectable.len(), 1);
        let [old, new] = definition.versions.as_slice() else { panic!("two versions") };
        let warning = "example.com/v1beta1 Widget is deprecated; use example.com/v1 Widget";
        assert_eq!((old.deprecation.as_deref(), &new.deprecation), (Some(warning), &None));
        assert_eq!(new.scale.as_ref().unwrap().spec_replicas_path, ".spec.r");
        assert!(new.has_status);
        assert!(definition.schema(1).property("spec").is_some());
        assert!(Arc::ptr_eq(definition.schema(0), definition.schema(1)));
    }

    #[test]
    fn versions_have_an_order() {
        let mut versions = ["v1alpha1", "foo1", "v2beta1", "v1", "v10", "v1beta2", "bar"];
        versions.sort_by_key(|version| std::cmp::Reverse(priority(version)));
        assert_eq!(versions, ["v10", "v1", "v2beta1", "v1beta2", "v1alpha1", "bar", "foo1"]);
    }
}
