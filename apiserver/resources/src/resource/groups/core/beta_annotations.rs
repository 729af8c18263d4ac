//! Annotations of volumes and claims that fields have replaced.

use serde_json::Value;

use objects::fields::entry;

pub struct BetaAnnotation {
    pub key: &'static str,
    deprecated_since: &'static str,
    field: &'static str,
}

pub const CLASS: BetaAnnotation = BetaAnnotation {
    key: "volume.beta.kubernetes.io/storage-class",
    deprecated_since: "v1.8",
    field: "storageClassName",
};
pub const MOUNT_OPTIONS: BetaAnnotation = BetaAnnotation {
    key: "volume.beta.kubernetes.io/mount-options",
    deprecated_since: "v1.31",
    field: "mountOptions",
};

impl BetaAnnotation {
    pub fn value<'a>(&self, object: &'a Value) -> Option<&'a str> {
        entry(object, "metadata.annotations", self.key)
    }

    pub fn warning(&self, object: &Value) -> Option<String> {
        self.value(object)?;
        Some(format!(
            "metadata.annotations[{}]: deprecated since {}; use {:?} attribute instead",
            self.key, self.deprecated_since, self.field
        ))
    }
}
