//! Taints against tolerations.

use crate::light::{Taint, Toleration};

/// True if any of the tolerations tolerates the taint. An empty effect matches every effect, and an
/// empty key with `Exists` matches every key and value.
pub fn tolerated(taint: &Taint, tolerations: &[Toleration]) -> bool {
    tolerations.iter().any(|toleration| {
        let says = |field: &Option<String>, value: &str| {
            field.as_deref().is_none_or(|field| field.is_empty() || field == value)
        };
        if !says(&toleration.effect, &taint.effect) || !says(&toleration.key, &taint.key) {
            return false;
        }
        match toleration.operator.as_deref() {
            None | Some("" | "Equal") => {
                toleration.value.as_deref().unwrap_or_default()
                    == taint.value.as_deref().unwrap_or_default()
            }
            Some("Exists") => true,
            Some(_) => false,
        }
    })
}
