//! PATCH: reading a patch and applying it to the stored object.

use std::borrow::Cow;

use objects::decode::{DecodeError, Decoded, Format, decode};
use objects::golang;
use objects::patch::PatchError;
use objects::schema::Schema;
use resources::Status;
use resources::status::{Details, Reason};
use serde_json::Value;

use super::apply::check_name;
use super::body::{fit_patched, set_envelope};
use super::core::Registry;
use super::metadata::metadata_mut;
use super::prepare::{Endpoint, Stored};
use super::scope::{Scope, Written};
use crate::negotiation::PatchType;

/// Fields of an operation of a JSON patch.
const OPERATION: [&str; 4] = ["op", "path", "from", "value"];

/// A decoded patch, not yet applied.
#[derive(Clone, Debug)]
pub struct Patch {
    form: Form,
    body: Value,
    /// Unknown and duplicate fields of the patch, as texts for the client.
    faults: Vec<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Form {
    Json,
    Merge,
    Strategic,
}

impl Patch {
    pub fn read(patch_type: PatchType, body: &[u8]) -> Result<Self, Status> {
        let form = match patch_type {
            PatchType::Json => Form::Json,
            PatchType::Merge => Form::Merge,
            PatchType::Strategic => Form::Strategic,
            PatchType::Apply => {
                return Err(Status::bad_request("an apply is no patch of the stored object"));
            }
        };
        // kubectl sends JSON here even for a patch typed as YAML, and upstream accepts only JSON.
        let Decoded { object: body, duplicate_fields } =
            decode(Format::Json, body).map_err(|error: DecodeError| {
                let fault = error.json_fault(body).unwrap_or_else(|| error.to_string());
                Status::bad_request(format!("invalid JSON patch: {fault}"))
            })?;
        let duplicates = duplicate_fields.iter().map(|path| format!("duplicate field \"{path}\""));
        let faults = match form {
            Form::Json => {
                let faults = duplicates.chain(unknown_in_operations(&body));
                faults.map(|fault| format!("json patch {fault}")).collect()
            }
            Form::Merge | Form::Strategic => duplicates.collect(),
        };
        if form != Form::Json && !body.is_object() {
            let prefix = if form == Form::Merge { "error decoding patch: " } else { "" };
            return Err(Status::bad_request(format!(
                "{prefix}json: cannot unmarshal {} into Go value of type map[string]interface {{}}",
                golang::json_name(&body)
            )));
        }
        Ok(Self { form, body, faults })
    }

    /// The invalid value in errors about the result, as upstream: the patch itself if it is a
    /// strategic one, else the patched object.
    fn shown(&self, patched: &Value) -> String {
        match self.form {
            Form::Strategic => golang::format(&self.body),
            Form::Json | Form::Merge => patched.to_string(),
        }
    }

    /// Adds the `managedFields` if an operation of a JSON patch reads or changes them.
    fn complete(&self, current: &mut Cow<'_, Value>, stored: Stored<'_>) {
        let names_them = |operation: &Value| {
            let pointer = |field| operation.get(field).and_then(Value::as_str).unwrap_or_default();
            [pointer("path"), pointer("from")]
                .iter()
                .any(|pointer| pointer.starts_with("/metadata/managedFields"))
        };
        if self.form == Form::Json
            && self.body.as_array().is_some_and(|operations| operations.iter().any(names_them))
            && let Ok(managed) = serde_json::from_str(stored.managed)
        {
            metadata_mut(current.to_mut()).insert("managedFields".into(), managed);
        }
    }

    /// Applies the patch to an object that `schema` describes.
    pub fn apply(&self, schema: Option<&Schema>, target: &Value) -> Result<Value, Status> {
        match self.form {
            Form::Json => objects::patch::json(target, &self.body).map_err(refused),
            Form::Merge => Ok(objects::patch::merge(target, &self.body)),
            Form::Strategic => {
                let Some(schema) = schema else {
                    return Err(Status::unsupported_media_type(&[
                        "application/json-patch+json",
                        "application/merge-patch+json",
                        "application/apply-patch+yaml",
                    ]));
                };
                objects::patch::strategic(schema, target, &self.body).map_err(refused)
            }
        }
    }
}

fn unknown_in_operations(patch: &Value) -> impl Iterator<Item = String> {
    patch.as_array().into_iter().flatten().enumerate().flat_map(|(index, operation)| {
        let names = operation.as_object().into_iter().flat_map(|members| members.keys());
        names
            .filter(|name| !OPERATION.contains(&name.as_str()))
            .map(move |name| format!("unknown field \"[{index}].{name}\""))
    })
}

/// A patch that cannot be applied, with upstream's codes.
fn refused(error: PatchError) -> Status {
    use PatchError as E;
    match error {
        E::TestFailed { .. } | E::Operation { .. } => {
            // Upstream does not say why.
            let message =
                format!("the server rejected our request due to an error in our request: {error}");
            Status::new(422, Reason::Invalid, message).with_details(Details::default())
        }
        E::TooManyOperations(_) | E::TooLarge => {
            Status::new(413, Reason::RequestEntityTooLarge, error.to_string())
        }
        E::NoOperations { .. } => Status::bad_request(format!("error decoding patch: {error}")),
        E::RetainKeys { .. } | E::NotAnObject(_) => Status::bad_request(error.to_string()),
        // Upstream blames itself for these.
        E::UnknownDirective { .. }
        | E::NoMergeKey { .. }
        | E::MergeInList { .. }
        | E::ElementOrder { .. } => Status::new(500, Reason::Unknown, error.to_string()),
        E::NoMergeKeyDeclared { .. } | E::WrongType { .. } | E::ListOfLists { .. } => {
            Status::bad_request(error.to_string())
        }
    }
}

impl Registry {
    pub async fn patch(
        &self,
        scope: &Scope<'_>,
        endpoint: Endpoint,
        patch_type: PatchType,
        body: &[u8],
        warnings: &mut Vec<String>,
    ) -> Result<Written, Status> {
        let validation = scope.options.field_validation;
        let written = self
            .modify_owned(scope, endpoint, warnings, &mut |stored, notes| {
                let patch = Patch::read(patch_type, body)?;
                let mut current = scope.asked.view(stored.object);
                patch.complete(&mut current, stored);
                let mut patched = patch.apply(scope.asked.schema, &current)?;
                if patch.form == Form::Strategic {
                    // Such a patch cannot change the kind. Upstream ignores the attempt.
                    set_envelope(&scope.asked.row, &mut patched);
                }
                let shown = |object: &Value| patch.shown(object);
                let faults = &patch.faults;
                let fitted = fit_patched(scope.asked, patched, shown, faults, validation, notes)?;
                check_name(scope, &fitted)?;
                Ok(scope.asked.to_stored(fitted).into())
            })
            .await;
        if matches!(&written, Err(status) if status.code == 404) {
            // A malformed patch is refused as such, whether or not the object exists.
            Patch::read(patch_type, body)?;
        }
        written
    }
}
