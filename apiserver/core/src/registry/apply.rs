//! Server-side apply: reading a configuration, and merging it into the stored object or a new one.

use objects::decode::{DecodeError, Decoded, Duplicate, decode_first};
use objects::fields::{at, text};
use objects::schema::TypeError;
use resources::Status;
use resources::apply::{self, Applied, ApplyError, Live};
use resources::status::Reason;
use serde_json::{Map, Value};

use super::bounds::too_many_defaults;
use super::core::Registry;
use super::metadata::metadata_mut;
use super::options::FieldValidation;
use super::ownership::{SCALE, ScaleVersion, ServedVersions};
use super::prepare::{Edited, Endpoint, Stored, match_url};
use super::scope::{Scope, Written};
use super::write::{Created, MAX_ATTEMPTS};
use crate::clock::time_text;
use crate::permission::refusal;
use crate::request::{Attributes, Path, ResourcePath};

/// The body of an apply, not yet applied.
#[derive(Clone, Debug)]
pub struct Configuration {
    object: Value,
    /// The first field that is there twice.
    duplicate: Option<Duplicate>,
}

impl Configuration {
    /// Reads YAML or JSON. As upstream, further documents are ignored, and an empty body is an empty
    /// object.
    pub fn read(body: &[u8]) -> Result<Self, Status> {
        let (object, duplicate) = match decode_first(body) {
            Ok((Decoded { object, .. }, duplicate)) => (object, duplicate),
            Err(DecodeError::Empty) => (Value::Null, None),
            Err(error) => {
                return Err(Status::bad_request(format!("error encoding patch: {error}")));
            }
        };
        let object = match object {
            Value::Null => Map::new().into(),
            Value::Object(_) => object,
            other => {
                let found = match other {
                    Value::Array(_) => "array",
                    Value::String(_) => "string",
                    Value::Bool(_) => "bool",
                    _ => "number",
                };
                return Err(Status::bad_request(format!(
                    "error decoding patch: error unmarshaling JSON: while decoding JSON: json: cannot unmarshal {found} into Go value of type map[string]interface {{}}"
                )));
            }
        };
        Ok(Self { object, duplicate })
    }

    /// `apps/v1, Kind=Deployment`
    fn kind(&self) -> String {
        let api_version = text(&self.object, "apiVersion");
        let slash = if api_version.contains('/') { "" } else { "/" };
        format!("{slash}{api_version}, Kind={}", text(&self.object, "kind"))
    }

    fn describe(&self) -> String {
        let of = |field| text(&self.object, field);
        format!("{}/{}; {}", of("metadata.namespace"), of("metadata.name"), self.kind())
    }

    /// The checks that come before any merging.
    fn check(&self, api_version: &str, kind: &str) -> Result<(), Status> {
        let sent = (text(&self.object, "apiVersion"), text(&self.object, "kind"));
        if sent != (api_version, kind) {
            return Err(Status::bad_request(format!("invalid object type: {}", self.kind())));
        }
        if at(&self.object, "metadata.managedFields").is_some() {
            return Err(Status::bad_request("metadata.managedFields must be nil"));
        }
        Ok(())
    }

    fn refuse(&self, error: ApplyError) -> Status {
        match error {
            ApplyError::Conflicts(conflicts) => Status::apply_conflict(&conflicts),
            ApplyError::Misfit(_) => untyped(format!(
                "failed to create typed patch object ({}): {error}",
                self.describe()
            )),
            error => untyped(error.to_string()),
        }
    }

    /// Reports a field that is there twice, which only upstream's strict reader refuses.
    fn report(
        &self,
        validation: FieldValidation,
        warnings: &mut Vec<String>,
    ) -> Result<(), Status> {
        let Some(duplicate) = &self.duplicate else { return Ok(()) };
        match validation {
            FieldValidation::Ignore => {}
            FieldValidation::Warn => warnings.push(duplicate.to_string()),
            FieldValidation::Strict => {
                return Err(Status::bad_request(format!(
                    "error strict decoding patch: error converting YAML to JSON: yaml: unmarshal errors:\n  {duplicate}"
                )));
            }
        }
        Ok(())
    }
}

/// Errors that upstream answers with 500 and no reason, though the client is to blame.
fn untyped(message: String) -> Status {
    Status::new(500, Reason::Unknown, message)
}

impl Registry {
    /// Applies a configuration; creates the object if there is none.
    pub async fn apply(
        &self,
        scope: &Scope<'_>,
        endpoint: Endpoint,
        config: &Configuration,
        warnings: &mut Vec<String>,
    ) -> Result<Written, Status> {
        let versions = self.versions(scope);
        for _ in 0..MAX_ATTEMPTS {
            let applied = self
                .edit(scope, endpoint, warnings, &mut |stored, notes| {
                    self.merge(scope, &versions, endpoint, config, Some(stored), notes)
                })
                .await;
            if versions.views.fetch(self, scope.kind).await? {
                continue;
            }
            let is_missing = matches!(&applied, Err(status) if status.code == 404);
            if !is_missing || !scope.subresource.is_empty() {
                return applied;
            }
            if let Some(created) = self.apply_new(scope, config, warnings).await? {
                return Ok(created);
            }
        }
        Err(self.too_contended(scope))
    }

    /// Creates an object from a configuration; `None` if somebody else just did.
    async fn apply_new(
        &self,
        scope: &Scope<'_>,
        config: &Configuration,
        warnings: &mut Vec<String>,
    ) -> Result<Option<Written>, Status> {
        let mut notes = Vec::new();
        let mut merge = |notes: &mut Vec<String>| {
            let mut wanted =
                self.merge(scope, &self.versions(scope), Endpoint::Main, config, None, notes)?;
            let uid = text(&wanted.object, "metadata.uid");
            if !uid.is_empty() {
                return Err(Status::conflict(
                    scope.target(),
                    &format!(
                        "uid mismatch: the provided object specified uid {uid}, and no existing object was found"
                    ),
                ));
            }
            self.allow_create(scope)?;
            match_url(scope, &mut wanted.object)?;
            metadata_mut(&mut wanted.object).remove("resourceVersion");
            Ok(wanted)
        };
        let created = match self.try_create(scope, &mut notes, &mut merge).await {
            Ok(Created::NameTaken(_)) => return Ok(None),
            Ok(Created::Done(written)) => Ok(Some(written)),
            Err(status) => Err(status),
        };
        warnings.append(&mut notes);
        created
    }

    /// A patch or update that creates an object also takes the permission to create it.
    pub(super) fn allow_create(&self, scope: &Scope<'_>) -> Result<(), Status> {
        let row = &scope.asked.row;
        let path =
            ResourcePath::new(&row.group, &row.version, &row.plural, scope.namespace, scope.name);
        let path = Path::Resource(path);
        let identity = scope.identity;
        let attributes = Attributes { identity, verb: "create", path: &path, uri_path: "" };
        if self.authorizer.allows(&attributes) { Ok(()) } else { Err(refusal(&attributes)) }
    }

    /// Merges a configuration into the stored object, or into a new one.
    fn merge(
        &self,
        scope: &Scope<'_>,
        versions: &ServedVersions<'_>,
        endpoint: Endpoint,
        config: &Configuration,
        stored: Option<Stored<'_>>,
        warnings: &mut Vec<String>,
    ) -> Result<Edited, Status> {
        config.check(&versions.asked, &scope.asked.row.kind)?;
        if let Some(custom) = &scope.asked.row.custom {
            // `managedFields` repeat the defaults of the keys of list items.
            custom.schema().check_defaults(&config.object).map_err(too_many_defaults)?;
        }
        let now = time_text(self.sources.now());
        let writer = scope.writer(endpoint, &versions.asked, &now);
        let live = Live {
            object: stored.map(|stored| stored.object),
            managed: stored.map_or("", |stored| stored.managed),
            unset: scope.asked.unset(),
        };
        let Applied { mut object, managed } =
            apply::apply(&writer, versions, live, &config.object, scope.options.force)
                .map_err(|error| config.refuse(error))?;
        if !versions.views.is_complete() {
            // No client sees this: `apply` fetches the conversion and merges again.
            return Err(Status::internal("a conversion is missing"));
        }
        if let Some(custom) = &scope.asked.row.custom {
            custom.fit_applied(&mut object).map_err(untyped)?;
        }
        check_types(scope, &object, config)?;
        config.report(scope.options.field_validation, warnings)?;
        check_name(scope, &object)?;
        Ok(Edited { object: scope.asked.to_stored(object), managed: Some(managed) })
    }

    /// Applies a Scale: the number of replicas of the object behind it.
    pub async fn apply_scale(
        &self,
        scope: &Scope<'_>,
        config: &Configuration,
        warnings: &mut Vec<String>,
    ) -> Result<Written, Status> {
        let versions = ScaleVersion::get();
        let unset = versions.0.unset();
        let path = scope.kind.replicas_path();
        let api_version = scope.asked.row.api_version();
        self.edit(scope, Endpoint::Main, warnings, &mut |stored, notes| {
            config.check(SCALE, "Scale")?;
            let now = time_text(self.sources.now());
            let writer = scope.writer(Endpoint::Main, SCALE, &now);
            let unreadable = |error: apply::MalformedEntries| config.refuse(error.into());
            let scale = scope.kind.scale_of(stored.object);
            let owners = apply::to_scale(stored.managed, &path).map_err(unreadable)?;
            let live = Live { object: Some(&scale), managed: &owners, unset: &unset };
            let applied =
                apply::apply(&writer, &versions, live, &config.object, scope.options.force)
                    .map_err(|error| config.refuse(error))?;
            config.report(scope.options.field_validation, notes)?;
            check_name(scope, &applied.object)?;
            let object = scope.kind.scaled(stored.object, &applied.object)?;
            let managed = apply::from_scale(stored.managed, &applied.managed, &path, &api_version);
            Ok(Edited { object, managed: Some(managed.map_err(unreadable)?) })
        })
        .await
    }
}

/// Checks what a schema for ownership does not tell apart, such as whole numbers.
fn check_types(scope: &Scope<'_>, object: &Value, config: &Configuration) -> Result<(), Status> {
    let Some(Err(error)) = scope.asked.schema.map(|schema| schema.check_types(object)) else {
        return Ok(());
    };
    let fault = match &error {
        TypeError::Type { found, expected, .. } if found.starts_with("number") => {
            format!("cannot convert float64 to {expected}")
        }
        error => error.to_string(),
    };
    let kind = config.kind();
    Err(untyped(format!(
        "failed to convert new object ({}) to proper version: unable to convert unstructured object to {kind}: {fault}",
        config.describe()
    )))
}

/// The result of a patch has the name and the namespace of the URL.
pub(super) fn check_name(scope: &Scope<'_>, object: &Value) -> Result<(), Status> {
    let namespace = text(object, "metadata.namespace");
    if scope.kind.row.namespaced && !namespace.is_empty() && namespace != scope.namespace {
        return Err(Status::bad_request(
            "the namespace of the provided object does not match the namespace sent on the request",
        ));
    }
    match text(object, "metadata.name") {
        "" => Err(Status::bad_request(format!(
            "the name of the object ({} based on URL) was undeterminable: name must be provided",
            scope.name
        ))),
        name if name != scope.name => Err(scope.other_name(name)),
        _ => Ok(()),
    }
}
