//! `/scale`: reads and sets the replicas of a workload.

use objects::fields::{ensure, text};
use objects::validation::FieldError;
use resources::Status;
use resources::resource::{Verb, custom_scale, scale as scale_row};
use serde_json::json;

use super::body::{current, envelope, with_version};
use super::{ANY, Route};
use crate::call::Call;
use crate::negotiation::{Form, PatchType};
use crate::registry::subresources::scale_fault;
use crate::registry::{Configuration, Endpoint, Kind, Patch, WriteOptions, cannot_be_handled};
use crate::response::{Reply, json_response, value_response};
use crate::rest::list::table_options;
use crate::table;

pub const ROUTES: &[Route] = &[
    Route::new(ANY, "scale", Verb::Get, |call, kind, _| Box::pin(get_scale(call, kind))),
    Route::new(ANY, "scale", Verb::Update, |call, kind, warnings| {
        Box::pin(put_scale(call, kind, warnings))
    }),
    Route::new(ANY, "scale", Verb::Patch, |call, kind, warnings| {
        Box::pin(patch_scale(call, kind, warnings))
    }),
];

async fn get_scale(call: &Call, kind: &Kind) -> Reply {
    let form = call.accept().form(true)?;
    let object = current(call, kind).await?;
    if let Some(path) = kind.scale_paths().filter(|paths| paths.read(&object).replicas.is_none()) {
        let path = &path.spec_replicas_path;
        return Err(Status::internal(format!("the spec replicas field \"{path}\" does not exist")));
    }
    let scale = kind.scale_of(&object);
    Ok(match form {
        Form::Objects => value_response(200, &scale),
        Form::Metadata { version } => {
            let envelope = json!({
                "kind": "PartialObjectMetadata",
                "apiVersion": format!("meta.k8s.io/{version}"),
                "metadata": scale["metadata"],
            });
            value_response(200, &envelope)
        }
        Form::Table { version } => {
            let row = if kind.row.custom.is_some() { custom_scale() } else { scale_row() };
            let table = table::value(&row, &scale, version, &table_options(call)?);
            json_response(200, table)
        }
    })
}

async fn put_scale(call: &Call, kind: &Kind, warnings: &mut Vec<String>) -> Reply {
    let options = WriteOptions::parse(&call.query, "UpdateOptions")?;
    let mut scale = envelope(call, "autoscaling", "v1", "Scale")?;
    if let Some(fault) = scale_fault(&scale) {
        return Err(cannot_be_handled("Scale", "v1", &fault));
    }
    // As upstream, an absent number is zero here; in a patch it keeps the old one.
    if let Some(spec) = ensure(&mut scale, "spec") {
        spec.entry("replicas").or_insert_with(|| 0.into());
    }
    let (scope, name) = (call.scope(kind, &options), text(&scale, "metadata.name"));
    if !name.is_empty() && name != scope.name {
        return Err(scope.other_name(name));
    }
    let written = call
        .state
        .registry
        .modify(&scope, Endpoint::Main, warnings, &mut |object, _| kind.scaled(object, &scale))
        .await?;
    Ok(value_response(200, &kind.scale_of(&with_version(call, kind, &written).await?)))
}

async fn patch_scale(call: &Call, kind: &Kind, warnings: &mut Vec<String>) -> Reply {
    let patch_type = PatchType::parse(call.content_type())?;
    let options = WriteOptions::of_patch(&call.query, patch_type == PatchType::Apply)?;
    let scope = call.scope(kind, &options);
    if patch_type == PatchType::Apply {
        let config = Configuration::read(&call.body)?;
        let written = call.state.registry.apply_scale(&scope, &config, warnings).await?;
        return Ok(value_response(200, &kind.scale_of(&with_version(call, kind, &written).await?)));
    }
    let patch = Patch::read(patch_type, &call.body)?;
    let schema = objects::schema::lookup("autoscaling", "v1", "Scale");
    let written = call
        .state
        .registry
        .modify(&scope, Endpoint::Main, warnings, &mut |object, _| {
            let scale = patch.apply(schema, &kind.scale_of(object))?;
            if let Some(fault) = scale_fault(&scale) {
                let error = FieldError::invalid("patch", scale.to_string(), fault);
                return Err(Status::invalid("", "", "", &[error]));
            }
            kind.scaled(object, &scale)
        })
        .await?;
    Ok(value_response(200, &kind.scale_of(&with_version(call, kind, &written).await?)))
}
