//! Validation of a definition's names and versions, in upstream's order.
//!
//! An error common to all versions is reported once, where upstream's internal form has it: at
//! `spec.validation`, `spec.subresources` and so on. Only differing versions are reported as
//! `spec.versions[1].schema`.

use serde_json::{Value, json};

use super::{conversion, paths, schema};
use objects::fields::{at, flag, has, items, same, text};
use objects::validation::names::{dns1035_label, dns1123_subdomain};
use objects::validation::{FieldError, values};

/// As upstream.
const MAX_DEPRECATION_WARNING: usize = 256;

pub(super) fn validate(definition: &Value, old: Option<&Value>) -> Vec<FieldError> {
    let mut errors = check_group(text(definition, "spec.group"));
    errors.extend(FieldError::one_of(
        "spec.scope",
        text(definition, "spec.scope"),
        &["Cluster", "Namespaced"],
    ));
    let versions = items(definition, "spec.versions");
    errors.extend(
        versions.iter().enumerate().filter(|(_, v)| !has(v, "schema.openAPIV3Schema")).map(
            |(index, _)| {
                FieldError::required(format!("spec.versions[{index}].schema.openAPIV3Schema"), "")
            },
        ),
    );
    let shared = Shared::of(versions);
    for (index, version) in versions.iter().enumerate() {
        let path = format!("spec.versions[{index}]");
        errors.extend(check_label(&format!("{path}.name"), text(version, "name"), ""));
        errors.extend(check_deprecation(version, &path));
        errors.extend(check_parts(version, &path, |part| !shared.has(part)));
    }
    errors.extend(check_versions(at(definition, "spec.versions"), versions, &shared));
    let first = versions.first().map_or("", |version| text(version, "name"));
    if !first.is_empty() {
        errors.extend(check_label("spec.version", first, ""));
    }
    for name in ["plural", "singular", "kind", "listKind"] {
        errors.extend(values::required(definition, &format!("spec.names.{name}"), ""));
    }
    errors.extend(validate_names(definition, "spec.names"));
    if let Some(version) = versions.first() {
        errors.extend(check_parts(version, "spec", |part| shared.has(part)));
    }
    errors.extend(conversion::validate(definition, old));
    if let Some(old) = old {
        errors.extend(check_immutable(definition, old));
    }
    errors.extend(check_stored_versions(definition));
    errors
}

fn check_group(group: &str) -> Vec<FieldError> {
    const PATH: &str = "spec.group";
    let faults = dns1123_subdomain(group);
    if group.is_empty() {
        vec![FieldError::required(PATH, "")]
    } else if !faults.is_empty() {
        vec![FieldError::invalid(PATH, group, faults.join(","))]
    } else if !group.contains('.') {
        vec![FieldError::invalid(PATH, group, "should be a domain with at least one dot")]
    } else {
        Vec::new()
    }
}

fn check_label(path: &str, name: &str, intro: &str) -> Option<FieldError> {
    let faults = dns1035_label(name);
    (!faults.is_empty())
        .then(|| FieldError::invalid(path, name, format!("{intro}{}", faults.join(","))))
}

/// Parts of a version that upstream moves to the spec when they are the same in all versions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Part {
    Schema,
    Subresources,
    Columns,
    Selectable,
}

impl Part {
    const ALL: [(Part, &str); 4] = [
        (Part::Schema, "schema"),
        (Part::Subresources, "subresources"),
        (Part::Columns, "additionalPrinterColumns"),
        (Part::Selectable, "selectableFields"),
    ];
}

struct Shared(Vec<Part>);

impl Shared {
    fn of(versions: &[Value]) -> Self {
        let is_shared = |field: &str| {
            let first = versions.first().and_then(|version| at(version, field));
            first.is_some_and(|first| {
                versions
                    .iter()
                    .all(|version| at(version, field).is_some_and(|own| same(own, first)))
            })
        };
        let parts = Part::ALL.into_iter().filter(|(_, field)| is_shared(field));
        Self(parts.map(|(part, _)| part).collect())
    }

    fn has(&self, part: Part) -> bool {
        self.0.contains(&part)
    }
}

/// Checks the parts of a version that are reported at `path`.
fn check_parts(version: &Value, path: &str, is_here: impl Fn(Part) -> bool) -> Vec<FieldError> {
    let mut errors = Vec::new();
    if let (true, Some(json)) = (is_here(Part::Schema), at(version, "schema.openAPIV3Schema")) {
        let field = if path == "spec" { "validation" } else { "schema" };
        let has_status = has(version, "subresources.status");
        errors.extend(schema::validate(
            json,
            has_status,
            &format!("{path}.{field}.openAPIV3Schema"),
        ));
    }
    if is_here(Part::Subresources) {
        errors.extend(paths::check_scale(version, &format!("{path}.subresources.scale")));
    }
    if is_here(Part::Columns) {
        errors.extend(paths::check_columns(version, &format!("{path}.additionalPrinterColumns")));
    }
    if is_here(Part::Selectable) {
        errors.extend(paths::check_selectable(version, &format!("{path}.selectableFields")));
    }
    errors
}

fn check_deprecation(version: &Value, path: &str) -> Vec<FieldError> {
    let Some(warning) = at(version, "deprecationWarning").and_then(Value::as_str) else {
        return Vec::new();
    };
    let mut faults = Vec::new();
    if !flag(version, "deprecated") {
        faults.push("can only be set for deprecated versions".to_owned());
    } else {
        if warning.len() > MAX_DEPRECATION_WARNING {
            faults.push(format!("must be <= {MAX_DEPRECATION_WARNING} characters long"));
        }
        if warning.is_empty() {
            faults.push("must not be an empty string".to_owned());
        }
        if let Some((index, _)) = warning.char_indices().find(|(_, letter)| letter.is_control()) {
            faults.push(format!(
                "must only contain printable UTF-8 characters; non-printable character found at index {index}"
            ));
        }
    }
    FieldError::each(&format!("{path}.deprecationWarning"), warning, faults)
}

/// Names are different, and one version is stored.
fn check_versions(list: Option<&Value>, versions: &[Value], shared: &Shared) -> Vec<FieldError> {
    let names: Vec<&str> = versions.iter().map(|version| text(version, "name")).collect();
    let is_repeated = |(index, name): (usize, &&str)| names[..index].contains(name);
    let are_repeated = names.iter().enumerate().any(is_repeated);
    let stored = versions.iter().filter(|version| flag(version, "storage")).count();
    let shown = || match list {
        None => "null".to_owned(),
        Some(_) => {
            let versions = versions.iter().map(|version| internal(version, shared));
            format!("[{}]", versions.collect::<Vec<_>>().join(","))
        }
    };
    let fault =
        |detail: &str| FieldError::invalid_whole("spec.versions", format!("{}: {detail}", shown()));
    let unique = are_repeated.then(|| fault("must contain unique version names"));
    let one =
        (stored != 1).then(|| fault("must have exactly one version marked as storage version"));
    unique.into_iter().chain(one).collect()
}

/// A version as upstream prints it, with the fields of its internal type in their order.
fn internal(version: &Value, shared: &Shared) -> String {
    let own = Part::ALL.map(|(part, field)| match at(version, field) {
        Some(value) if !shared.has(part) => value.to_string(),
        _ => "null".to_owned(),
    });
    let [schema, subresources, columns, selectable] = own;
    let warning = at(version, "deprecationWarning").cloned().unwrap_or_default();
    let [served, storage, deprecated] =
        ["served", "storage", "deprecated"].map(|name| flag(version, name));
    format!(
        "{{\"Name\":{},\"Served\":{served},\"Storage\":{storage},\"Deprecated\":{deprecated},\
         \"DeprecationWarning\":{warning},\"Schema\":{schema},\"Subresources\":{subresources},\
         \"AdditionalPrinterColumns\":{columns},\"SelectableFields\":{selectable}}}",
        json!(text(version, "name"))
    )
}

/// Checks names that are there; which ones are required depends on the place.
pub(super) fn validate_names(definition: &Value, path: &str) -> Vec<FieldError> {
    const MIXED: &str = "may have mixed case, but should otherwise match: ";
    let mut errors = Vec::new();
    for (field, intro) in [("plural", ""), ("singular", ""), ("kind", MIXED), ("listKind", MIXED)] {
        let path = format!("{path}.{field}");
        let name = text(definition, &path);
        let checked = if intro.is_empty() { name.to_owned() } else { name.to_lowercase() };
        let fault = check_label(&path, &checked, intro).filter(|_| !name.is_empty());
        errors.extend(fault.map(|fault| FieldError { value: Some(name.into()), ..fault }));
    }
    let labels = |field: &str| {
        let path = format!("{path}.{field}");
        let names = items(definition, &path).iter().filter_map(Value::as_str).enumerate();
        names
            .filter_map(|(index, name)| check_label(&format!("{path}[{index}]"), name, ""))
            .collect::<Vec<_>>()
    };
    errors.extend(labels("shortNames"));
    let kind = text(definition, &format!("{path}.kind"));
    if !kind.is_empty() && kind == text(definition, &format!("{path}.listKind")) {
        let detail = "kind and listKind may not be the same";
        errors.push(FieldError::invalid(format!("{path}.listKind"), kind, detail));
    }
    errors.extend(labels("categories"));
    errors
}

/// Scope and kind are fixed once the resource is served; group and plural are the object's name.
fn check_immutable(definition: &Value, old: &Value) -> Vec<FieldError> {
    let is_established = crate::custom_resource::status::is_true(old, "Established");
    let served: &[&str] = if is_established { &["spec.scope", "spec.names.kind"] } else { &[] };
    let paths = served.iter().chain(&["spec.group", "spec.names.plural"]);
    let changed = paths.filter(|path| text(definition, path) != text(old, path));
    changed
        .map(|path| FieldError::invalid(*path, text(definition, path), "field is immutable"))
        .collect()
}

fn check_stored_versions(definition: &Value) -> Vec<FieldError> {
    const PATH: &str = "status.storedVersions";
    let stored = items(definition, PATH);
    if stored.is_empty() {
        return vec![FieldError::invalid(
            PATH,
            Value::Null,
            "must have at least one stored version",
        )];
    }
    let versions = items(definition, "spec.versions");
    // As upstream, a stored name counts for the first version that has it.
    let is_stored = |(index, version): &(usize, &Value)| {
        let is_first = versions[..*index].iter().all(|earlier| earlier["name"] != version["name"]);
        is_first && stored.contains(&version["name"])
    };
    let storage = versions.iter().enumerate().filter(|(_, version)| flag(version, "storage"));
    let mut errors: Vec<FieldError> = storage
        .filter(|version| !is_stored(version))
        .map(|(_, version)| {
            let detail = format!("must have the storage version {}", text(version, "name"));
            FieldError::invalid(PATH, stored.to_vec(), detail)
        })
        .collect();
    for (index, name) in stored.iter().enumerate() {
        if versions.iter().any(|version| version["name"] == *name) {
            continue;
        }
        let (path, name) = (format!("{PATH}[{index}]"), name.as_str().unwrap_or_default());
        let detail = format!(
            "missing from spec.versions; {name} was previously a storage version, and must remain in \
             spec.versions until a storage migration ensures no data remains persisted in {name} and \
             removes {name} from status.storedVersions"
        );
        errors.push(FieldError::invalid(path, name, detail));
    }
    errors
}
