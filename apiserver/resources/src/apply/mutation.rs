//! Apply configurations of mutating admission policies: a merge without owners.

use serde_json::Value;

use super::check::{Misfit, check};
use super::merge::merge;
use super::shape::{Form, Shape, items, member};

#[derive(Debug, thiserror::Error)]
pub enum MutationError {
    #[error("failed to convert patch object to typed object: {0}")]
    Misfit(#[from] Misfit),
    #[error("invalid ApplyConfiguration: may not mutate atomic arrays, maps or structs: {0}")]
    Atomic(String),
}

/// Merges `config` into `object`. Atomic values are refused, since a merge would drop their content.
pub fn mutate(shape: Shape<'_>, object: &mut Value, config: &Value) -> Result<(), MutationError> {
    check(shape, config)?;
    let atomic = atomic_paths(shape, config, String::new());
    if !atomic.is_empty() {
        return Err(MutationError::Atomic(atomic.join(", ")));
    }
    merge(shape, object, config);
    Ok(())
}

fn atomic_paths(shape: Shape<'_>, value: &Value, path: String) -> Vec<String> {
    match (shape.form(Some(value)), value) {
        (Form::Leaf, Value::Object(_) | Value::Array(_)) => vec![path],
        (Form::Object(content), Value::Object(members)) => members
            .iter()
            .flat_map(|(name, value)| {
                atomic_paths(member(content, name), value, format!("{path}.{name}"))
            })
            .collect(),
        (Form::List(content, _), Value::Array(list)) => list
            .iter()
            .enumerate()
            .flat_map(|(index, item)| {
                atomic_paths(items(content), item, format!("{path}[{index}]"))
            })
            .collect(),
        _ => Vec::new(),
    }
}
