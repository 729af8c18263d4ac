//! A KubeletConfiguration, read as flags.

use std::path::Path;

use objects::decode::{Format, decode};
use objects::fields::text;
use serde_json::Value;

use super::settings::Setting;

const API_VERSION: &str = "kubelet.config.k8s.io/v1beta1";
const KIND: &str = "KubeletConfiguration";

/// The arguments for all settings whose flags are not `given`.
pub fn arguments(file: &Path, given: &[String]) -> Result<Vec<String>, String> {
    let content = base::textfile::read(file).map_err(|error| error.to_string())?;
    let object =
        decode(Format::Yaml, content.as_bytes()).map_err(|error| error.to_string())?.object;
    if (text(&object, "apiVersion"), text(&object, "kind")) != (API_VERSION, KIND) {
        return Err(format!("`apiVersion: {API_VERSION}` and `kind: {KIND}` are expected"));
    }
    let (mut found, mut arguments) = (Vec::new(), Vec::new());
    collect("", &object, &mut found)?;
    found.retain(|(setting, _)| given.iter().all(|flag| flag != setting.flag));
    for (setting, value) in found {
        let field = setting.field;
        let is_path = field.ends_with("File") || matches!(field, "staticPodPath" | "resolvConf");
        let value = match flag_value(field, value).as_str() {
            "" if field == "resolvConf" => "/dev/null".to_owned(),
            // Go writes what is not set in this way.
            "" | "0s" => continue,
            path if is_path => file.with_file_name(path).to_string_lossy().into_owned(),
            other => other.to_owned(),
        };
        arguments.extend(setting.argument(&value).map_err(|fault| format!("{field} {fault}"))?);
    }
    Ok(arguments)
}

fn collect<'a>(
    prefix: &str,
    object: &'a Value,
    found: &mut Vec<(Setting, &'a Value)>,
) -> Result<(), String> {
    for (key, value) in object.as_object().into_iter().flatten() {
        let path = format!("{prefix}{key}");
        match Setting::all().find(|setting| setting.field == path) {
            _ if value.is_null() || path == "apiVersion" || path == "kind" => {}
            Some(setting) => found.push((setting, value)),
            None if value.is_object() => collect(&format!("{path}."), value, found)?,
            None => return Err(format!("{path} is unknown or not supported: leave it out")),
        }
    }
    Ok(())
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
