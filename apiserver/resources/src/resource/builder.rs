//! Builder for rows of the resource table.

use std::sync::Arc;

use serde_json::Value;

use super::cell::Cell;
use super::rule::{Check, Rule};
use super::{Column, Conversion, Resource, Strategy, Subresource, Verb};
use objects::validation::names::{self, NameCheck};

const ALL_VERBS: [Verb; 8] = [
    Verb::Create,
    Verb::Delete,
    Verb::DeleteCollection,
    Verb::Get,
    Verb::List,
    Verb::Patch,
    Verb::Update,
    Verb::Watch,
];

impl Resource {
    /// A namespaced row of the core group with every verb, stored under `/registry/<plural>`. The
    /// singular name is the kind in lower case, as upstream.
    pub fn row(
        kind: &'static str,
        plural: &'static str,
        strategy: impl Strategy + 'static,
    ) -> Self {
        Self::with_strategy(kind, plural, Arc::new(strategy))
    }

    fn with_strategy(
        kind: &'static str,
        plural: &'static str,
        strategy: Arc<dyn Strategy>,
    ) -> Self {
        Self {
            group: "".into(),
            version: "v1".into(),
            kind: kind.into(),
            plural: plural.into(),
            singular: kind.to_ascii_lowercase().into(),
            short_names: Vec::new(),
            categories: Vec::new(),
            namespaced: true,
            verbs: ALL_VERBS.to_vec(),
            subresources: Vec::new(),
            columns: vec![Column::object_name(), Column::age()],
            selectable_fields: Vec::new(),
            name_check: names::dns1123_subdomain,
            rules: Vec::new(),
            status_keeps: Vec::new(),
            has_generation: false,
            creates_on_update: false,
            updates_any_version: true,
            returns_deleted: false,
            orphans_dependents: false,
            expires: false,
            deprecation: None,
            storage_prefix: format!("/registry/{plural}").into(),
            strategy,
            conversion: None,
            list_kind: None,
            custom: None,
        }
    }

    pub fn in_group(mut self, group: &'static str) -> Self {
        self.group = group.into();
        self
    }

    pub fn in_version(mut self, version: &'static str) -> Self {
        self.version = version.into();
        self
    }

    /// Makes this a view of the row with the same storage prefix.
    pub fn converted(mut self, conversion: Conversion) -> Self {
        self.conversion = Some(conversion);
        self
    }

    pub fn short_names(mut self, names: &[&'static str]) -> Self {
        self.short_names = names.iter().map(|name| (*name).into()).collect();
        self
    }

    /// Adds the category `all` (`kubectl get all`).
    pub fn in_all(self) -> Self {
        self.in_category("all")
    }

    pub fn in_category(mut self, category: &'static str) -> Self {
        self.categories.push(category.into());
        self
    }

    pub fn cluster_scoped(mut self) -> Self {
        self.namespaced = false;
        self
    }

    pub fn verbs(mut self, verbs: &[Verb]) -> Self {
        self.verbs = verbs.to_vec();
        self
    }

    pub fn without(mut self, verb: Verb) -> Self {
        self.verbs.retain(|kept| *kept != verb);
        self
    }

    pub fn columns(mut self, columns: Vec<Column>) -> Self {
        self.columns = columns;
        self
    }

    pub fn selectable(mut self, fields: &[&'static str]) -> Self {
        self.selectable_fields = fields.iter().map(|field| (*field).into()).collect();
        self
    }

    pub fn deprecated(mut self, warning: &'static str) -> Self {
        self.deprecation = Some(warning.into());
        self
    }

    pub fn stored_at(mut self, prefix: &'static str) -> Self {
        self.storage_prefix = prefix.into();
        self
    }

    pub fn named_by(mut self, check: NameCheck) -> Self {
        self.name_check = check;
        self
    }

    pub fn with_generation(mut self) -> Self {
        self.has_generation = true;
        self
    }

    pub fn creating_on_update(mut self) -> Self {
        self.creates_on_update = true;
        self
    }

    /// A PUT must have a resourceVersion: two writers must not overwrite each other unnoticed.
    pub fn updating_known_versions(mut self) -> Self {
        self.updates_any_version = false;
        self
    }

    pub fn returning_deleted(mut self) -> Self {
        self.returns_deleted = true;
        self
    }

    pub fn orphaning_dependents(mut self) -> Self {
        self.orphans_dependents = true;
        self
    }

    pub fn expiring(mut self) -> Self {
        self.expires = true;
        self
    }

    /// Adds a rule about the field at `path`.
    pub fn rule(mut self, path: &'static str, check: Check) -> Self {
        self.rules.push(Rule { path: path.into(), check });
        self
    }

    pub fn required(self, path: &'static str) -> Self {
        self.rule(path, Check::Required(""))
    }

    pub fn immutable(self, path: &'static str) -> Self {
        self.rule(path, Check::Immutable)
    }

    /// As `immutable`, with null for the value in the error.
    pub fn immutable_null(self, path: &'static str) -> Self {
        self.rule(path, Check::ImmutableNull)
    }

    pub fn one_of(self, path: &'static str, values: &'static [&'static str]) -> Self {
        self.rule(path, Check::OneOf(values))
    }

    pub fn at_least(self, path: &'static str, least: i64) -> Self {
        self.rule(path, Check::AtLeast(least))
    }

    pub fn status(self) -> Self {
        self.sub("status", None, &[Verb::Get, Verb::Patch, Verb::Update])
    }

    /// These fields of the metadata do not change through `/status`.
    pub fn status_keeps(mut self, fields: &[&'static str]) -> Self {
        self.status_keeps = fields.iter().map(|field| (*field).into()).collect();
        self
    }

    /// `/status` changes nothing but the status.
    pub fn status_keeps_metadata(self) -> Self {
        self.status_keeps(&["annotations", "finalizers", "labels", "ownerReferences"])
    }

    pub fn scale(self) -> Self {
        let kind = ("autoscaling", "v1", "Scale");
        self.sub("scale", Some(kind), &[Verb::Get, Verb::Patch, Verb::Update])
    }

    pub fn sub(
        mut self,
        name: &'static str,
        response_kind: Option<(&'static str, &'static str, &'static str)>,
        verbs: &[Verb],
    ) -> Self {
        self.subresources.push(Subresource {
            name: name.into(),
            response_kind: response_kind
                .map(|(group, version, kind)| (group.into(), version.into(), kind.into())),
            verbs: verbs.to_vec(),
        });
        self
    }
}

impl Column {
    pub fn new(name: &'static str, kind: &'static str, description: &'static str) -> Self {
        Self {
            name: name.into(),
            kind: kind.into(),
            format: "".into(),
            description: description.into(),
            priority: 0,
            source: Cell::Path("".into()),
            absent: "".into(),
        }
    }

    /// Shows the value at `path`.
    pub fn at(self, path: &'static str) -> Self {
        Self { source: Cell::Path(path.into()), ..self }
    }

    /// Shows the length of the list or map at `path`.
    pub fn count(self, path: &'static str) -> Self {
        Self { source: Cell::Count(path.into()), ..self }
    }

    /// Shows the time since the timestamp at `path`.
    pub fn age_of(self, path: &'static str) -> Self {
        Self { source: Cell::Age(path.into()), ..self }
    }

    /// Shows what `cell` makes of the object and the time in Unix seconds.
    pub fn by(self, cell: fn(&Value, i64) -> Value) -> Self {
        Self { source: Cell::Function(cell), ..self }
    }

    /// The text for an object without a value.
    pub fn or(self, absent: &'static str) -> Self {
        Self { absent: absent.into(), ..self }
    }

    /// A column that is shown only with `-o wide`.
    pub fn wide(name: &'static str, kind: &'static str, description: &'static str) -> Self {
        Self { priority: 1, ..Self::new(name, kind, description) }
    }

    pub fn object_name() -> Self {
        let column = Self::new("Name", "string", "Name of the object.").at("metadata.name");
        Self { format: "name".into(), ..column }
    }

    /// For the few kinds whose name upstream does not mark, so that kubectl never puts the kind before it.
    pub fn unmarked_name() -> Self {
        Self { format: "".into(), ..Self::object_name() }
    }

    pub fn age() -> Self {
        Self::new("Age", "string", "Time since the object was created.")
            .age_of("metadata.creationTimestamp")
    }

    /// For kinds that upstream shows with a date instead of an age.
    pub fn created_at() -> Self {
        Self::new("Created At", "date", "Time when the object was created.")
            .at("metadata.creationTimestamp")
    }
}
