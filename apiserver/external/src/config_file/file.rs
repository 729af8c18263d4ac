//! Strict reading of configuration files: a misspelt field of a security setting must not pass.

use std::path::{Path, PathBuf};

use findings::{Findings, LetterCase};
use objects::decode::{Format, decode};
use objects::fields::text;
use serde::de::DeserializeOwned;
use serde_json::Value;

/// Group of the apiserver's configuration kinds.
pub const CONFIGURATION: &str = "apiserver.config.k8s.io";

#[derive(Debug, thiserror::Error)]
pub enum FileError {
    #[error(transparent)]
    Read(#[from] base::textfile::Error),
    #[error("{path}: {reason}")]
    Unusable { path: PathBuf, reason: String },
}

pub fn read<T>(path: &Path, parse: impl FnOnce(&str) -> Result<T, String>) -> Result<T, FileError> {
    parse(&base::textfile::read(path)?)
        .map_err(|reason| FileError::Unusable { path: path.into(), reason })
}

/// The first line of a parser's error. The others quote the file, which may hold keys.
pub fn without_quotation(error: &str) -> String {
    error.lines().next().unwrap_or_default().to_owned()
}

pub fn yaml(source: &str) -> Result<Value, String> {
    let decoded = decode(Format::Yaml, findings::without_last_mark(source).as_bytes())
        .map_err(|error| findings::syntax_error(source, error))?;
    match decoded.duplicate_fields.first() {
        Some(field) => Err(format!("{field} is given twice")),
        None => Ok(decoded.object),
    }
}

/// The fields of a YAML or JSON document of this kind, beside its type and metadata.
pub fn document(source: &str, group: &str, kind: &str) -> Result<Value, String> {
    let mut object = yaml(source)?;
    let version = text(&object, "apiVersion").strip_prefix(group);
    if text(&object, "kind") != kind || !matches!(version, Some("/v1" | "/v1beta1" | "/v1alpha1")) {
        return Err(format!("apiVersion: {group}/v1 and kind: {kind} are expected"));
    }
    objects::object::drop_nulls(&mut object);
    if let Some(fields) = object.as_object_mut() {
        fields.retain(|name, _| !matches!(name.as_str(), "apiVersion" | "kind" | "metadata"));
    }
    Ok(object)
}

/// The error names each unknown or mistyped field.
pub fn typed<T: DeserializeOwned>(fields: Value) -> Result<T, String> {
    findings::read(&fields, LetterCase::Exact).map_err(|refusals| refusals.to_string())
}

pub fn require(holds: bool, otherwise: &str) -> Result<(), String> {
    if holds { Ok(()) } else { Err(otherwise.to_owned()) }
}

/// Converts the items of a list; the error has the fault of each item, after `field[index]`.
pub fn each<T, U>(
    field: &str,
    items: Vec<T>,
    mut convert: impl FnMut(T) -> Result<U, String>,
) -> Result<Vec<U>, String> {
    let (mut converted, mut findings) = (Vec::new(), Findings::default());
    for (at, item) in items.into_iter().enumerate() {
        match convert(item) {
            Ok(item) => converted.push(item),
            Err(list) if list.contains("\n  ") => findings.refuse(format!("{field}[{at}]"), list),
            Err(fault) => findings.refuse("", format!("{field}[{at}].{fault}")),
        }
    }
    findings.finish().map(|_| converted).map_err(|refusals| refusals.to_string())
}
