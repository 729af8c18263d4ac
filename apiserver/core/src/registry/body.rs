//! Decoding of a request body into an object that matches its schema.

use objects::decode::{Decoded, Format, decode};
use objects::fields::text;
use objects::object::drop_nulls;
use objects::validation::FieldError;
use resources::Status;
use resources::resource::Resource;
use serde_json::Value;

use super::options::FieldValidation;
use super::{Kind, custom};

/// Maximum number of unknown and duplicate fields in one response.
pub(super) const MAX_NAMED_FIELDS: usize = 100;

/// Maximum bytes of a malformed body that its error repeats, as upstream.
const SHOWN_BYTES: usize = 30;

/// Decodes an object, which should be of `kind` but is not checked for it.
pub fn read(kind: &str, format: Format, body: &[u8]) -> Result<Decoded, Status> {
    let refuse = |fault: String| {
        Status::bad_request(format!(
            "the object provided is unrecognized (must be of type {kind}): couldn't get \
             version/kind; {} ({})",
            fault,
            summary(body)
        ))
    };
    let decoded = decode(format, body).map_err(|error| {
        let fault = error.json_fault(body).map(|fault| format!("json parse error: {fault}"));
        refuse(fault.unwrap_or_else(|| error.to_string()))
    })?;
    if !decoded.object.is_object() {
        let found = if decoded.object.is_array() { "array" } else { "scalar" };
        let fault = format!("json parse error: json: cannot unmarshal {found} into an object");
        return Err(refuse(fault));
    }
    Ok(decoded)
}

/// The beginning of a body: as text if it may be JSON, else in hexadecimal digits.
fn summary(body: &[u8]) -> String {
    let shown = &body[..body.len().min(SHOWN_BYTES)];
    let mut text = match body.first() {
        None => return "<empty>".to_owned(),
        Some(b'{') => String::from_utf8_lossy(shown).into_owned(),
        Some(_) => data_encoding::HEXLOWER.encode(shown),
    };
    if shown.len() < body.len() {
        text.push_str(" ...");
    }
    text
}

/// Decodes an object of `kind`: envelope, types, unknown fields. The result has the row's
/// apiVersion and kind, no nulls and no unknown fields.
pub fn read_object(
    kind: &Kind,
    format: Format,
    body: &[u8],
    validation: FieldValidation,
    warnings: &mut Vec<String>,
) -> Result<Value, Status> {
    let row = &kind.row;
    let Decoded { mut object, duplicate_fields } = read(&row.kind, format, body)?;
    if row.custom.is_some() {
        custom::check_envelope(row, &object, body)?;
    }
    check_envelope(&row.group, &row.version, &row.kind, &object)?;
    set_envelope(row, &mut object);
    let refuse = |fault: &str| cannot_be_handled(&row.kind, &row.version, fault);
    let faults = fit_schema(kind, &mut object, duplicate_fields, validation)
        .map_err(|fault| refuse(&fault))?;
    report(faults, validation, warnings, refuse)?;
    Ok(object)
}

/// The same for the result of a patch, whose errors are 422. `shown` returns the invalid value for
/// the message, from the patched object. `patch_faults` are unknown and duplicate fields of the patch.
pub fn fit_patched(
    kind: &Kind,
    mut object: Value,
    shown: impl Fn(&Value) -> String,
    patch_faults: &[String],
    validation: FieldValidation,
    warnings: &mut Vec<String>,
) -> Result<Value, Status> {
    let refuse = |object: &Value, fault: &str| {
        Status::invalid("", "", "", &[FieldError::invalid("patch", shown(object), fault)])
    };
    if !object.is_object() {
        return Err(Status::bad_request("the patch does not leave an object"));
    }
    let row = &kind.row;
    let (api_version, name) = (text(&object, "apiVersion"), text(&object, "kind"));
    // As upstream, what is missing is that of the URL.
    let is_other = |found: &str, expected: &str| !found.is_empty() && found != expected;
    if is_other(api_version, &row.api_version()) || is_other(name, &row.kind) {
        let fault = format!("a patch cannot change apiVersion or kind (to {api_version}, {name})");
        return Err(refuse(&object, &fault));
    }
    set_envelope(row, &mut object);
    let found = match fit_schema(kind, &mut object, Vec::new(), validation) {
        Ok(faults) => faults,
        Err(fault) => return Err(refuse(&object, &fault)),
    };
    let faults = patch_faults.iter().cloned().chain(found).take(MAX_NAMED_FIELDS).collect();
    report(faults, validation, warnings, |fault| refuse(&object, fault))?;
    Ok(object)
}

pub fn cannot_be_handled(kind: &str, version: &str, fault: &str) -> Status {
    Status::bad_request(format!(
        "{kind} in version \"{version}\" cannot be handled as a {kind}: {fault}"
    ))
}

/// A missing apiVersion or kind defaults to that of the URL, as upstream.
pub fn check_envelope(
    group: &str,
    version: &str,
    kind: &str,
    object: &Value,
) -> Result<(), Status> {
    let expected = if group.is_empty() { version.to_owned() } else { format!("{group}/{version}") };
    let sent = match text(object, "apiVersion") {
        "" => expected.as_str(),
        sent => sent,
    };
    let sent_kind = match text(object, "kind") {
        "" => kind,
        sent => sent,
    };
    let (sent_group, sent_version) = sent.rsplit_once('/').unwrap_or(("", sent));
    let refuse = |fault: &str| {
        Err(Status::bad_request(format!(
            "{sent_kind} in version \"{sent_version}\" cannot be handled as a {kind}{fault}"
        )))
    };
    let is_retired = sent_kind == kind && is_retired(group, sent_group, sent_version, kind);
    if (sent_kind != kind || sent != expected)
        && !is_retired
        && objects::schema::lookup(sent_group, sent_version, sent_kind).is_none()
    {
        return refuse(&format!(": no kind \"{sent_kind}\" is registered for version \"{sent}\""));
    }
    if sent_kind != kind {
        return refuse("");
    }
    if sent != expected {
        return Err(Status::bad_request(format!(
            "the API version in the data ({sent}) does not match the expected API version ({expected})"
        )));
    }
    Ok(())
}

/// True for versions that were served before v1. Manifests for them get an error of their own.
fn is_retired(group: &str, sent_group: &str, sent_version: &str, kind: &str) -> bool {
    match sent_group {
        "extensions" => {
            let kinds = ["DaemonSet", "Deployment", "Ingress", "NetworkPolicy", "ReplicaSet"];
            sent_version == "v1beta1" && kinds.contains(&kind)
        }
        _ => {
            sent_group == group && (sent_version.contains("alpha") || sent_version.contains("beta"))
        }
    }
}

pub fn set_envelope(row: &Resource, object: &mut Value) {
    object["apiVersion"] = row.api_version().into();
    object["kind"] = Value::from(row.kind.as_ref());
}

/// Prunes and type-checks the object; returns the problems that are only warnings.
pub fn fit_schema(
    kind: &Kind,
    object: &mut Value,
    duplicates: Vec<String>,
    validation: FieldValidation,
) -> Result<Vec<String>, String> {
    if let Some(custom) = &kind.row.custom {
        return custom::fit(custom, object, duplicates, validation);
    }
    let mut faults = Vec::new();
    if kind.schema.is_none() {
        drop_nulls(object); // With a schema, defaults replace them: null in a map is an empty value.
    }
    if let Some(schema) = kind.schema
        && schema.check_fields(object).map_err(|error| error.to_string())?
    {
        if validation != FieldValidation::Ignore {
            let unknown = schema.unknown_fields(object);
            faults.extend(unknown.into_iter().map(|path| format!("unknown field \"{path}\"")));
        }
        schema.prune(object);
    }
    let later = kind.schema.map(|schema| schema.drop_later(kubernetes::Minor::current(), object));
    if validation != FieldValidation::Ignore {
        faults.extend(later.iter().flatten().map(|path| format!("unknown field \"{path}\"")));
        faults.extend(duplicates.into_iter().map(|path| format!("duplicate field \"{path}\"")));
    }
    faults.truncate(MAX_NAMED_FIELDS);
    Ok(faults)
}

/// Turns unknown and duplicate fields into warnings or a refusal, as the client has asked.
pub fn report(
    faults: Vec<String>,
    validation: FieldValidation,
    warnings: &mut Vec<String>,
    refuse: impl FnOnce(&str) -> Status,
) -> Result<(), Status> {
    match validation {
        FieldValidation::Strict if !faults.is_empty() => {
            Err(refuse(&format!("strict decoding error: {}", faults.join(", "))))
        }
        FieldValidation::Warn => {
            warnings.extend(faults);
            Ok(())
        }
        FieldValidation::Strict | FieldValidation::Ignore => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn malformed_bodies_are_refused_in_upstreams_words() {
        let refused = |body: &str| read("Pod", Format::Json, body.as_bytes()).unwrap_err().message;
        let prefix = "the object provided is unrecognized (must be of type Pod): couldn't get \
                      version/kind; json parse error:";
        let rows = [
            ("", "unexpected end of JSON input (<empty>)"),
            ("{\"a\":", "unexpected end of JSON input ({\"a\":)"),
            ("[]", "json: cannot unmarshal array into an object (5b5d)"),
            (
                "{\"metadata\": {\"name\": \"long\"}",
                "unexpected end of JSON input ({\"metadata\": {\"name\": \"long\"})",
            ),
            (
                "{\"metadata\": {\"name\": \"longer\"}",
                "unexpected end of JSON input ({\"metadata\": {\"name\": \"longer\" ...)",
            ),
        ];
        for (body, expected) in rows {
            assert_eq!(refused(body), format!("{prefix} {expected}"));
        }
    }

    #[test]
    fn other_kinds_and_versions_are_refused() {
        let check = |version: &str, kind: &str| {
            let object = serde_json::json!({"apiVersion": version, "kind": kind});
            check_envelope("apps", "v1", "Deployment", &object).map_err(|status| status.message)
        };
        let handled = "cannot be handled as a Deployment";
        assert_eq!(check("apps/v1", "Deployment"), Ok(()));
        assert_eq!(check("", ""), Ok(()));
        let rows = [
            (
                ("apps/v1", "Widget"),
                format!(
                    "Widget in version \"v1\" {handled}: no kind \"Widget\" is registered for \
                     version \"apps/v1\""
                ),
            ),
            (
                ("example.com/v1", "Deployment"),
                format!(
                    "Deployment in version \"v1\" {handled}: no kind \"Deployment\" is registered \
                     for version \"example.com/v1\""
                ),
            ),
            (("v1", "Pod"), format!("Pod in version \"v1\" {handled}")),
        ];
        for ((version, kind), expected) in rows {
            assert_eq!(check(version, kind), Err(expected));
        }
        for old in ["extensions/v1beta1", "apps/v1beta2"] {
            let expected = format!(
                "the API version in the data ({old}) does not match the expected API version (apps/v1)"
            );
            assert_eq!(check(old, "Deployment"), Err(expected));
        }
    }
}
