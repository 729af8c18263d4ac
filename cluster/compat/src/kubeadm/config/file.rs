//! Files of several YAML documents.

use anyhow::{Context, anyhow, bail, ensure};
use findings::{Findings, syntax_error};
use objects::decode::{Format, decode};
use objects::fields::{items, text};
use serde_json::{Value, json};

use super::fields::{self, Check};
use super::migrate;

pub const VERSION: &str = "kubeadm.k8s.io/v1beta4";
/// Bounds the memory of the empty lines that [`split`] adds.
const MAX_DOCUMENTS: usize = 16;

/// The documents of a file in the current version. Their fields are known, and of the right type.
pub fn documents(source: &str) -> anyhow::Result<Vec<Value>> {
    let mut findings = Findings::default();
    let all = sound_parts(source, &mut findings)?;
    Ok(findings.finish().map(|_| all)?)
}

/// As [`documents`], but unknown and mistyped fields are noted and left out.
pub fn sound_parts(source: &str, findings: &mut Findings) -> anyhow::Result<Vec<Value>> {
    let mut all: Vec<Value> = Vec::new();
    let parts = split(source);
    ensure!(
        parts.len() <= MAX_DOCUMENTS,
        "it has more than {MAX_DOCUMENTS} documents; kubeadm has five kinds"
    );
    for (index, part) in parts.iter().enumerate() {
        let parsed = parse(part).with_context(|| format!("document {}", index + 1))?;
        for document in migrate::to_current(parsed)? {
            let kind = text(&document, "kind");
            ensure!(all.iter().all(|other| other["kind"] != kind), "{kind} is given twice");
            all.push(document);
        }
    }
    ensure!(!all.is_empty(), "it is empty; `config print init-defaults` prints an example");
    migrate::move_timeout(&mut all);
    all.iter_mut().for_each(|document| fields::check(document, Check::Types, findings));
    Ok(all)
}

/// Each part begins with an empty line for each line before it, so that errors have the file's line numbers.
fn split(source: &str) -> Vec<String> {
    let parts = settings::documents::split(source).into_iter().take(MAX_DOCUMENTS + 1);
    parts.map(|(before, part)| "\n".repeat(before) + &part).collect()
}

fn parse(source: &str) -> anyhow::Result<Value> {
    let decoded = decode(Format::Yaml, source.as_bytes());
    let mut decoded = decoded.map_err(|error| anyhow!(syntax_error(source, error)))?;
    if let Some(field) = decoded.duplicate_fields.first() {
        bail!("{field} is given twice");
    }
    ensure!(!text(&decoded.object, "kind").is_empty(), "apiVersion and kind are needed");
    objects::object::drop_nulls(&mut decoded.object);
    Ok(decoded.object)
}

pub fn yaml(document: &Value) -> String {
    let text =
        objects::yaml::from_json(document.to_string().as_bytes()).expect("serde writes JSON");
    String::from_utf8_lossy(&text).into_owned()
}

/// Sets the field at a dotted path, unless the value is null.
pub fn set(document: &mut Value, path: &str, value: Value) {
    if !value.is_null() {
        let patch = path.rsplit('.').fold(value, |inner, name| json!({name: inner}));
        *document = objects::patch::merge(document, &patch);
    }
}

pub fn texts<'a>(document: &'a Value, path: &str) -> Vec<&'a str> {
    items(document, path).iter().filter_map(Value::as_str).collect()
}
