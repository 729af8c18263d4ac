//! Ownership of fields: the stage of a write between preparing and admission.
//!
//! It sees what the client wrote and the defaults, not what plug-ins and the server add. The decisions
//! are in `resources::apply`; here are the versions that are served, and the writer.

use std::borrow::Cow;
use std::sync::Arc;

use objects::schema::Schema;
use resources::apply::{self, Part, Shape, Versions, Writer};
use resources::custom_resource::CustomKind;
use serde_json::Value;

use super::conversion::Views;
use super::core::Registry;
use super::metadata::metadata_mut;
use super::prepare::{Endpoint, Stored};
use super::scope::Scope;
use super::write::MAX_ATTEMPTS;
use super::{Kind, Served};
use crate::clock::time_text;

pub(super) const SCALE: &str = "autoscaling/v1";

/// The versions of a scope's kind.
pub(super) struct ServedVersions<'s> {
    served: Arc<Served>,
    scope: &'s Scope<'s>,
    /// The version that the client asked for.
    pub asked: String,
    pub views: Views,
}

impl ServedVersions<'_> {
    fn kind(&self, api_version: &str) -> Option<&Kind> {
        if api_version == self.asked {
            return Some(self.scope.asked);
        }
        let (group, version) = api_version.rsplit_once('/').unwrap_or(("", api_version));
        let kind = self.served.kind(group, version, &self.scope.kind.row.plural)?;
        Arc::ptr_eq(&kind.cache, &self.scope.kind.cache).then_some(kind)
    }
}

impl Versions for ServedVersions<'_> {
    fn shape(&self, api_version: &str) -> Result<Option<Shape<'_>>, String> {
        // A version that is no longer served keeps its owners.
        if let Some(CustomKind { definition, .. }) = &self.scope.kind.row.custom {
            return Ok(definition.find(api_version).map(|version| definition.shape(version)));
        }
        Ok(self.kind(api_version).map(Kind::shape))
    }

    fn moves_fields(&self) -> bool {
        self.scope.kind.converter.is_some()
    }

    fn view<'v>(&self, stored: &'v Value, api_version: &str) -> Cow<'v, Value> {
        if self.moves_fields() {
            return self.views.get(stored, api_version);
        }
        self.kind(api_version).map_or(Cow::Borrowed(stored), |kind| kind.view(stored))
    }

    fn stored<'v>(&self, object: &'v Value, api_version: &str) -> Cow<'v, Value> {
        if self.moves_fields() {
            return self.views.get(object, &self.asked);
        }
        match self.kind(api_version) {
            Some(kind) if kind.row.conversion.is_some() => {
                Cow::Owned(kind.to_stored(object.clone()))
            }
            _ => Cow::Borrowed(object),
        }
    }
}

/// The one version of Scale.
pub(super) struct ScaleVersion(pub &'static Schema);

impl ScaleVersion {
    pub fn get() -> Self {
        Self(objects::schema::lookup("autoscaling", "v1", "Scale").expect("the table has Scale"))
    }
}

impl Versions for ScaleVersion {
    fn shape(&self, api_version: &str) -> Result<Option<Shape<'_>>, String> {
        Ok((api_version == SCALE).then(|| resources::apply::builtin_shape(self.0)))
    }

    fn view<'v>(&self, stored: &'v Value, _api_version: &str) -> Cow<'v, Value> {
        Cow::Borrowed(stored)
    }

    fn stored<'v>(&self, object: &'v Value, _api_version: &str) -> Cow<'v, Value> {
        Cow::Borrowed(object)
    }
}

/// Takes the `managedFields` out of an object that a client sent.
pub(super) fn take_sent(object: &mut Value) -> Option<Value> {
    metadata_mut(object).remove("managedFields")
}

impl<'s> Scope<'s> {
    pub(super) fn writer(
        &self,
        endpoint: Endpoint,
        api_version: &'s str,
        now: &'s str,
    ) -> Writer<'s> {
        let row = &self.kind.row;
        let part = match endpoint {
            Endpoint::Status | Endpoint::Approval => Part::Status { without: &row.status_keeps },
            Endpoint::Main | Endpoint::Subresource if row.has_status() => Part::AllButStatus,
            Endpoint::Main | Endpoint::Subresource | Endpoint::Internal => Part::Whole,
        };
        Writer { manager: self.manager, api_version, subresource: self.subresource, now, part }
    }
}

impl Registry {
    pub(super) fn versions<'s>(&self, scope: &'s Scope<'s>) -> ServedVersions<'s> {
        ServedVersions {
            served: self.served(),
            scope,
            asked: scope.asked.row.api_version(),
            views: Views::default(),
        }
    }

    /// The `managedFields` of a new object in its stored version.
    pub(super) fn own_new(&self, scope: &Scope<'_>, object: &Value) -> String {
        let versions = self.versions(scope);
        let now = time_text(self.sources.now());
        let writer = scope.writer(Endpoint::Main, &versions.asked, &now);
        let view = scope.asked.view(object);
        apply::create(&writer, &versions, scope.asked.unset(), &view).unwrap_or_else(|error| {
            tracing::debug!(%error, "a new object has no managedFields");
            String::new()
        })
    }

    /// The `managedFields` after an update, from those sent and those stored. As upstream, an error
    /// keeps them as they are.
    pub(super) async fn own_changed(
        &self,
        scope: &Scope<'_>,
        endpoint: Endpoint,
        Stored { object: old, managed }: Stored<'_>,
        new: &Value,
        sent: Option<Value>,
    ) -> String {
        if endpoint == Endpoint::Internal && scope.subresource != "status" {
            return managed.to_owned();
        }
        let versions = self.versions(scope);
        // Through a subresource, entries cannot be replaced.
        let sent = sent.filter(|_| scope.subresource.is_empty());
        let begin = apply::sent_or_stored(&versions, sent, managed);
        let now = time_text(self.sources.now());
        let writer = scope.writer(endpoint, &versions.asked, &now);
        for _ in 0..MAX_ATTEMPTS {
            let updated = if scope.subresource == "scale" {
                own_scale(scope.kind, &writer, old, new, &begin)
            } else {
                apply::update(&writer, &versions, old, new, &begin)
            };
            let error = match (versions.views.fetch(self, scope.kind).await, updated) {
                (Ok(true), _) => continue,
                (Ok(false), Ok(updated)) => return updated.unwrap_or_else(|| begin.into_owned()),
                (Ok(false), Err(error)) => error.to_string(),
                (Err(status), _) => status.to_string(),
            };
            tracing::debug!(error, "managedFields stay as they are");
            break;
        }
        managed.to_owned()
    }
}

/// Ownership after an update of `/scale`. As upstream, replicas that nobody owns stay so.
fn own_scale(
    kind: &Kind,
    writer: &Writer<'_>,
    old: &Value,
    new: &Value,
    managed: &str,
) -> Result<Option<String>, apply::UpdateError> {
    let (before, after) = (kind.scale_of(old), kind.scale_of(new));
    if before["spec"] == after["spec"] {
        return Ok(None);
    }
    let path = kind.replicas_path();
    let scale = apply::to_scale(managed, &path)?;
    let writer_of_scale = Writer { api_version: SCALE, ..*writer };
    let updated = apply::update(&writer_of_scale, &ScaleVersion::get(), &before, &after, &scale)?;
    let Some(updated) = updated else { return Ok(None) };
    Ok(Some(apply::from_scale(managed, &updated, &path, writer.api_version)?))
}
