//! Parameters for drivers, which only those can read.

use serde_json::Value;

use crate::resource::fields::{at, has, items, text};
use crate::validation::{FieldError, names, values};

pub const MAX_CONFIGS: usize = 32;

/// Validates `config` of a claim or class at `path`.
pub fn validate(holder: &Value, path: &str) -> Vec<FieldError> {
    let configs = items(holder, "config");
    let mut errors = Vec::new();
    if configs.len() > MAX_CONFIGS {
        errors.push(FieldError::too_many(format!("{path}.config"), configs.len(), MAX_CONFIGS));
    }
    for (index, config) in configs.iter().enumerate() {
        let path = format!("{path}.config[{index}].opaque");
        let Some(opaque) = at(config, "opaque") else {
            errors.push(FieldError::required(path, ""));
            continue;
        };
        if !has(opaque, "parameters") {
            errors.push(FieldError::required(format!("{path}.parameters"), ""));
        }
        errors.extend(validate_driver(text(opaque, "driver"), &format!("{path}.driver"), true));
    }
    errors
}

/// Validates the name of a driver; `caseless` where upstream also accepts upper case.
pub fn validate_driver(name: &str, path: &str, caseless: bool) -> Vec<FieldError> {
    const MAX_BYTES: usize = 63;
    if name.is_empty() {
        return vec![FieldError::required(path, "")];
    }
    let mut errors = Vec::new();
    if name.len() > MAX_BYTES {
        errors.push(FieldError::too_long(path, MAX_BYTES));
    }
    let check = if caseless { names::caseless_subdomain } else { names::dns1123_subdomain };
    errors.extend(values::form(path, name, check));
    errors
}
