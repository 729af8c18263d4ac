//! Validation of kernel parameters.

use std::collections::BTreeSet;

use serde_json::Value;

use objects::fields::{flag, items, text};
use objects::validation::FieldError;

const FORM: &str = r"^([a-z0-9]([-_a-z0-9]*[a-z0-9])?[\./])*[a-z0-9]([-_a-z0-9]*[a-z0-9])?$";
const MAX_BYTES: usize = 253;

/// Validates the parameters in the security context at `path` of this spec.
pub(super) fn validate(spec: &Value, path: &str) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let mut seen = BTreeSet::new();
    for (index, sysctl) in items(spec, "securityContext.sysctls").iter().enumerate() {
        let name = text(sysctl, "name");
        let path = format!("{path}.sysctls[{index}].name");
        if name.is_empty() {
            errors.push(FieldError::required(&path, ""));
        } else if !is_well_formed(name) {
            let detail = format!("must have at most {MAX_BYTES} characters and match regex {FORM}");
            errors.push(FieldError::invalid(&path, name, detail));
        } else if seen.contains(name) {
            errors.push(FieldError::duplicate(&path, name));
        }
        seen.insert(name);
        if let Some(field) = shared_with(name).filter(|field| flag(spec, field)) {
            let detail = format!("may not be specified when '{field}' is true");
            errors.push(FieldError::invalid(path, name, detail));
        }
    }
    errors
}

fn is_well_formed(name: &str) -> bool {
    let is_plain = |byte: &u8| byte.is_ascii_lowercase() || byte.is_ascii_digit();
    name.len() <= MAX_BYTES
        && name.split(['.', '/']).all(|part| {
            let bytes = part.as_bytes();
            bytes.first().is_some_and(is_plain)
                && bytes.last().is_some_and(is_plain)
                && bytes.iter().all(|byte| is_plain(byte) || matches!(byte, b'-' | b'_'))
        })
}

/// The field with which the parameter would be the node's: it belongs to that namespace.
fn shared_with(name: &str) -> Option<&'static str> {
    // The first separator decides which one separates the parts.
    let has_slashes = name.find(['.', '/']).is_some_and(|first| name[first..].starts_with('/'));
    let name = if has_slashes { name.replace('/', ".") } else { name.to_owned() };
    let starts = |prefixes: &[&str]| prefixes.iter().any(|prefix| name.starts_with(prefix));
    if starts(&["net."]) {
        Some("hostNetwork")
    } else if name == "kernel.sem" || starts(&["kernel.shm", "kernel.msg", "fs.mqueue."]) {
        Some("hostIPC")
    } else {
        None
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use objects::validation::aggregate;

    fn check(names: &[&str], spec: Value) -> String {
        let sysctls: Vec<Value> = names.iter().map(|name| json!({ "name": name })).collect();
        let mut spec = spec;
        spec["securityContext"] = json!({ "sysctls": sysctls });
        aggregate(&validate(&spec, "c"))
    }

    #[test]
    fn names() {
        assert_eq!(check(&["net.core.somaxconn", "net/ipv4/tcp_syncookies"], json!({})), "[]");
        assert_eq!(
            check(&["net..x", "a.b", "a.b", ""], json!({})),
            format!(
                "[c.sysctls[0].name: Invalid value: \"net..x\": must have at most 253 characters \
                 and match regex {FORM}, c.sysctls[2].name: Duplicate value: \"a.b\", \
                 c.sysctls[3].name: Required value]"
            )
        );
    }

    #[test]
    fn parameters_of_the_node_stay() {
        assert_eq!(
            check(&["net/core/somaxconn", "kernel.shmmax"], json!({"hostNetwork": true})),
            "c.sysctls[0].name: Invalid value: \"net/core/somaxconn\": may not be specified when \
             'hostNetwork' is true"
        );
        assert_eq!(
            check(&["kernel.shmmax", "net.core.somaxconn"], json!({"hostIPC": true})),
            "c.sysctls[0].name: Invalid value: \"kernel.shmmax\": may not be specified when \
             'hostIPC' is true"
        );
    }
}
