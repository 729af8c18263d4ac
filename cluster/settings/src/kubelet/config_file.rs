//! A KubeletConfiguration, read as flags.

use std::path::Path;

use anyhow::{anyhow, ensure};
use findings::{Findings, Unread, syntax_error};
use objects::decode::{Format, decode};
use objects::fields::text;
use serde_json::Value;

use super::upstream::Setting;

const API_VERSION: &str = "kubelet.config.k8s.io/v1beta1";
const KIND: &str = "KubeletConfiguration";

/// Keys of the maps of eviction that count for nothing.
const UNREAD_KEYS: [Unread; 2] =
    [Unread::tuning("containerfs.available", ""), Unread::tuning("containerfs.inodesFree", "")];

pub fn read(file: &Path) -> anyhow::Result<Value> {
    parse(&base::textfile::read(file)?)
}

pub fn parse(source: &str) -> anyhow::Result<Value> {
    let decoded = decode(Format::Yaml, findings::without_last_mark(source).as_bytes());
    let object = decoded.map_err(|error| anyhow!(syntax_error(source, error)))?.object;
    ensure!(
        (text(&object, "apiVersion"), text(&object, "kind")) == (API_VERSION, KIND),
        "`apiVersion: {API_VERSION}` and `kind: {KIND}` are expected"
    );
    Ok(object)
}

/// The arguments for all settings whose flags are not `given`. Relative paths begin beside `file`.
pub fn arguments(
    document: &Value,
    file: &Path,
    given: &[String],
    findings: &mut Findings,
) -> Vec<String> {
    let (mut found, mut arguments) = (Vec::new(), Vec::new());
    collect("", document, &mut found, findings);
    found.retain(|(setting, _)| given.iter().all(|flag| flag != setting.flag));
    for (setting, value) in found {
        let field = setting.field;
        if field == "clusterDNS" && value.get(1).is_some() {
            findings.refuse(field, "pods ask one server; keep the first address alone");
            continue;
        }
        let is_path = field.ends_with("File") || matches!(field, "staticPodPath" | "resolvConf");
        let value = match flag_value(field, &without_unread_keys(field, value, findings)).as_str() {
            "" if field == "resolvConf" => "/dev/null".to_owned(),
            // Go writes what is not set in this way.
            "" | "0s" => continue,
            path if is_path => file.with_file_name(path).to_string_lossy().into_owned(),
            other => other.to_owned(),
        };
        arguments.extend(setting.argument(field, &value, findings));
    }
    arguments
}

fn collect<'a>(
    prefix: &str,
    object: &'a Value,
    found: &mut Vec<(Setting, &'a Value)>,
    findings: &mut Findings,
) {
    for (key, value) in object.as_object().into_iter().flatten() {
        let path = format!("{prefix}{key}");
        match Setting::all().find(|setting| setting.field == path) {
            _ if value.is_null() || matches!(path.as_str(), "apiVersion" | "kind" | "metadata") => {
            }
            Some(setting) => found.push((setting, value)),
            None if value.is_object() => collect(&format!("{path}."), value, found, findings),
            None => findings.unknown(&path, Setting::all().map(|setting| setting.field)),
        }
    }
}

fn without_unread_keys(field: &str, value: &Value, findings: &mut Findings) -> Value {
    let mut value = value.clone();
    for row in UNREAD_KEYS {
        if let Some(entry) = value.as_object_mut().and_then(|entries| entries.remove(row.path)) {
            row.judge(&format!("{field}.{}", row.path), &flag_value(field, &entry), findings);
        }
    }
    value
}

fn flag_value(field: &str, value: &Value) -> String {
    let parts: Vec<_> = match (value, field) {
        (Value::String(text), _) => return text.clone(),
        (Value::Array(items), _) => items.iter().map(|item| flag_value(field, item)).collect(),
        (Value::Object(_), "registerWithTaints") => {
            return format!(
                "{}={}:{}",
                text(value, "key"),
                text(value, "value"),
                text(value, "effect")
            );
        }
        (Value::Object(_), "shutdownGracePeriodByPodPriority") => {
            return format!("{}={}", value["priority"], value["shutdownGracePeriodSeconds"]);
        }
        (Value::Object(entries), _) => {
            let sign = if matches!(field, "evictionHard" | "evictionSoft") { '<' } else { '=' };
            entries
                .iter()
                .map(|(key, value)| format!("{key}{sign}{}", flag_value(field, value)))
                .collect()
        }
        _ => return value.to_string(),
    };
    parts.join(",")
}
