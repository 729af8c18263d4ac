//! The release's tables as text. They are statics, so that each is linked once.

/// Fields and types of the built-in kinds. `objects::schema` describes the format.
pub static SCHEMA: [&str; 2] =
    [include_str!("../generated/schema.txt"), include_str!("../maintained/unlisted_kinds.txt")];
/// Allowed values of built-in fields.
pub static ENUMS: &str = include_str!("../generated/enums.txt");
/// The RBAC roles and bindings that kube-apiserver creates.
pub static DEFAULT_ROLES: &str = include_str!("../generated/default_roles.txt");
/// Each feature gate with its default in each version that can be emulated.
pub(crate) static FEATURE_GATES: &str = include_str!("../generated/feature_gates.txt");
/// Definition, field and gate.
pub(crate) static GATED_FIELDS: &str = include_str!("../maintained/gated_fields.txt");
/// Definition, field and the first minor version that has it, unless all have.
pub(crate) static LATER_FIELDS: &str = include_str!("../generated/later_fields.txt");
/// The Go types under `PodTemplateSpec`, whose names are part of a template's hash.
pub static GO_TYPES: &str = include_str!("../generated/go_types.txt");
/// The fields of `KubeletConfiguration`, with their flags and the values that Coracle accepts.
pub static KUBELET_SETTINGS: &str = include_str!("../maintained/kubelet_settings.txt");

/// The words of each line but the comments.
pub(crate) fn rows(table: &'static str) -> impl Iterator<Item = Vec<&'static str>> {
    table.lines().filter(|line| !line.starts_with('#')).map(|line| line.split(' ').collect())
}
