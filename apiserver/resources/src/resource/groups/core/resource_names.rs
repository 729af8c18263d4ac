//! Names of resources that limit ranges and quotas know.

use objects::validation::{FieldError, names, values};

/// Resources that a quota counts in whole numbers.
const COUNTED: [&str; 9] = [
    "configmaps",
    "persistentvolumeclaims",
    "pods",
    "replicationcontrollers",
    "resourcequotas",
    "secrets",
    "services",
    "services.loadbalancers",
    "services.nodeports",
];

const MEASURED: [&str; 11] = [
    "cpu",
    "ephemeral-storage",
    "limits.cpu",
    "limits.ephemeral-storage",
    "limits.memory",
    "memory",
    "requests.cpu",
    "requests.ephemeral-storage",
    "requests.memory",
    "requests.storage",
    "storage",
];

pub fn is_standard(name: &str) -> bool {
    COUNTED.contains(&name) || MEASURED.contains(&name) || is_huge_pages(name)
}

/// A quota has no `storage`, only `requests.storage`.
pub fn is_standard_for_quota(name: &str) -> bool {
    is_standard(name) && name != "storage"
}

fn is_huge_pages(name: &str) -> bool {
    name.starts_with("hugepages-") || name.starts_with("requests.hugepages-")
}

/// True for resources without fractions, among them those of other domains.
pub fn is_whole(name: &str) -> bool {
    COUNTED.contains(&name) || name.contains('/')
}

/// Validates the name of a resource; `path` is that of its amount.
pub fn validate(name: &str, path: &str) -> Vec<FieldError> {
    let mut errors = values::form(path, name, names::qualified_name);
    if errors.is_empty() && !name.contains('/') && !is_standard(name) {
        let detail = "must be a standard resource type or fully qualified";
        errors.push(FieldError::invalid(path, name, detail));
    }
    errors
}
