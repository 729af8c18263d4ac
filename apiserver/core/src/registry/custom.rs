//! Decoding of custom objects, which have a schema of their own.

use objects::fields::text;
use objects::validation::FieldError;
use resources::Status;
use resources::custom_resource::CustomKind;
use resources::resource::Resource;
use serde_json::Value;

use super::body::MAX_NAMED_FIELDS;
use super::options::FieldValidation;

/// Length of a body in messages, as upstream.
const SHOWN_BODY: usize = 30;

/// Checks that the body says what it is: unlike built-in kinds, custom ones have no default for that.
pub(super) fn check_envelope(row: &Resource, object: &Value, body: &[u8]) -> Result<(), Status> {
    let expected = &row.kind;
    for (field, name) in [("kind", "Kind"), ("apiVersion", "apiVersion")] {
        if text(object, field).is_empty() {
            let shown = summary(body);
            return Err(Status::bad_request(format!(
                "the object provided is unrecognized (must be of type {expected}): Object '{name}' is \
                 missing in '{shown}' ({shown})"
            )));
        }
    }
    let (sent, served) = (text(object, "apiVersion"), row.api_version());
    if sent != served {
        return Err(Status::bad_request(format!(
            "the API version in the data ({sent}) does not match the expected API version ({served})"
        )));
    }
    let kind = text(object, "kind");
    if kind == *expected {
        return Ok(());
    }
    let error = FieldError::invalid("kind", kind, format!("must be {expected}"));
    Err(Status::invalid(&row.group, kind, text(object, "metadata.name"), &[error]))
}

fn summary(body: &[u8]) -> String {
    let text = String::from_utf8_lossy(body);
    match text.char_indices().nth(SHOWN_BODY) {
        _ if text.is_empty() => "<empty>".to_owned(),
        Some((end, _)) => format!("{} ...", &text[..end]),
        None => text.into_owned(),
    }
}

/// Prunes the object; returns the problems that are only warnings.
pub(super) fn fit(
    custom: &CustomKind,
    object: &mut Value,
    duplicates: Vec<String>,
    validation: FieldValidation,
) -> Result<Vec<String>, String> {
    let unknown = custom.fit(object)?;
    if validation == FieldValidation::Ignore {
        return Ok(Vec::new());
    }
    let duplicates = duplicates.into_iter().map(|path| format!("duplicate field \"{path}\""));
    let unknown = unknown.into_iter().map(|path| format!("unknown field \"{path}\""));
    Ok(duplicates.chain(unknown).take(MAX_NAMED_FIELDS).collect())
}
