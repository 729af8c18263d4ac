//! Options of a request, from its query and, for deletes, its body.

use objects::fields::{at, items, text};
use objects::validation::FieldError;
use resources::Status;
use serde_json::Value;

use super::deletion::{DeleteOptions, Preconditions, Propagation};
use crate::request::Query;

/// As upstream.
pub const MAX_FIELD_MANAGER_BYTES: usize = 128;

/// Handling of unknown and duplicate fields.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum FieldValidation {
    Ignore,
    #[default]
    Warn,
    Strict,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct WriteOptions {
    pub dry_run: bool,
    pub field_validation: FieldValidation,
    /// Empty: the manager's name comes from the User-Agent.
    pub field_manager: String,
    /// True if an apply takes over fields that others own.
    pub force: bool,
}

impl WriteOptions {
    pub fn parse(query: &Query, kind: &str) -> Result<Self, Status> {
        let field_validation = match query.get("fieldValidation") {
            None | Some("" | "Warn") => FieldValidation::Warn,
            Some("Ignore") => FieldValidation::Ignore,
            Some("Strict") => FieldValidation::Strict,
            Some(other) => {
                let supported = ["", "Ignore", "Strict", "Warn"];
                return Err(invalid_option(kind, "fieldValidation", other, &supported));
            }
        };
        let dry_run = dry_run(query.all("dryRun"), kind)?;
        let field_manager = query.get("fieldManager").unwrap_or_default().to_owned();
        check_field_manager(&field_manager, kind)?;
        Ok(Self { dry_run, field_validation, field_manager, force: query.flag("force") })
    }

    /// Options of a patch, of which an apply needs and takes more.
    pub fn of_patch(query: &Query, is_apply: bool) -> Result<Self, Status> {
        const KIND: &str = "PatchOptions";
        if !is_apply && query.has("force") {
            let detail = "may not be specified for non-apply patch";
            return Err(refused(KIND, FieldError::forbidden("force", detail)));
        }
        if is_apply && query.get("fieldManager").is_none() {
            let detail = "is required for apply patch";
            return Err(refused(KIND, FieldError::required("fieldManager", detail)));
        }
        Self::parse(query, KIND)
    }
}

/// True for a dry run. Anything but `All` is refused, so that no misspelt dry run is a real one.
fn dry_run<'a>(values: impl Iterator<Item = &'a str>, kind: &str) -> Result<bool, Status> {
    let values: Vec<&str> = values.filter(|value| !value.is_empty()).collect();
    if values.iter().any(|value| *value != "All") {
        return Err(invalid_option(kind, "dryRun", values, &["All"]));
    }
    Ok(!values.is_empty())
}

fn invalid_option(kind: &str, field: &str, value: impl Into<Value>, supported: &[&str]) -> Status {
    refused(kind, FieldError::not_supported(field, value, supported))
}

fn refused(kind: &str, error: FieldError) -> Status {
    Status::invalid("meta.k8s.io", kind, "", &[error])
}

fn check_field_manager(name: &str, kind: &str) -> Result<(), Status> {
    const FIELD: &str = "fieldManager";
    if name.len() > MAX_FIELD_MANAGER_BYTES {
        return Err(refused(kind, FieldError::too_long(FIELD, MAX_FIELD_MANAGER_BYTES)));
    }
    match name.chars().enumerate().find(|(_, letter)| letter.is_control()) {
        None => Ok(()),
        Some((position, letter)) => {
            let code = u32::from(letter);
            let detail = format!("invalid character U+{code:04X} (at position {position})");
            Err(refused(kind, FieldError::invalid(FIELD, name, detail)))
        }
    }
}

/// Options of a delete: from the body if there is one, else from the query.
pub fn delete_options(query: &Query, body: Option<&Value>) -> Result<DeleteOptions, Status> {
    const KIND: &str = "DeleteOptions";
    let Some(body) = body else {
        return Ok(DeleteOptions {
            grace_period_seconds: query.integer("gracePeriodSeconds")?.map(grace),
            preconditions: Preconditions::default(),
            propagation: propagation(
                query.get("propagationPolicy"),
                query.get("orphanDependents").map(|value| value == "true" || value == "1"),
            )?,
            dry_run: dry_run(query.all("dryRun"), KIND)?,
        });
    };
    let kind = text(body, "kind");
    if !kind.is_empty() && kind != KIND {
        return Err(Status::bad_request(format!(
            "decoded object cannot be converted to DeleteOptions: kind is {kind:?}"
        )));
    }
    let precondition =
        |name: &str| at(body, "preconditions").and_then(|p| p.get(name)).and_then(Value::as_str);
    Ok(DeleteOptions {
        grace_period_seconds: at(body, "gracePeriodSeconds").and_then(Value::as_i64).map(grace),
        preconditions: Preconditions {
            uid: precondition("uid").map(str::to_owned),
            resource_version: precondition("resourceVersion").map(str::to_owned),
        },
        propagation: propagation(
            Some(text(body, "propagationPolicy")).filter(|policy| !policy.is_empty()),
            at(body, "orphanDependents").and_then(Value::as_bool),
        )?,
        dry_run: dry_run(items(body, "dryRun").iter().filter_map(Value::as_str), KIND)?
            | dry_run(query.all("dryRun"), KIND)?,
    })
}

/// As upstream, a negative period means one second.
fn grace(seconds: i64) -> i64 {
    if seconds < 0 { 1 } else { seconds }
}

fn propagation(policy: Option<&str>, orphan: Option<bool>) -> Result<Option<Propagation>, Status> {
    match (policy, orphan) {
        (Some(_), Some(_)) => {
            let error = FieldError::invalid(
                "propagationPolicy",
                policy.unwrap_or_default(),
                "orphanDependents and deletionPropagation cannot be both set",
            );
            Err(refused("DeleteOptions", error))
        }
        (Some("Background"), None) => Ok(Some(Propagation::Background)),
        (Some("Foreground"), None) => Ok(Some(Propagation::Foreground)),
        (Some("Orphan"), None) => Ok(Some(Propagation::Orphan)),
        (Some(other), None) => Err(invalid_option(
            "DeleteOptions",
            "propagationPolicy",
            other,
            &["Foreground", "Background", "Orphan", "nil"],
        )),
        (None, Some(true)) => Ok(Some(Propagation::Orphan)),
        (None, Some(false)) => Ok(Some(Propagation::Background)),
        (None, None) => Ok(None),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn queries_decode_and_default() {
        let query = Query::parse(Some("labelSelector=a%3Db%2Cc+in+(d)&watch=&limit=5&dryRun="));
        assert_eq!(query.get("labelSelector"), Some("a=b,c in (d)"));
        assert!(query.flag("watch") && !query.flag("follow"));
        assert_eq!(query.integer("limit"), Ok(Some(5)));
        assert_eq!(Query::parse(Some("limit=x")).integer("limit").unwrap_err().code, 400);
        assert_eq!(WriteOptions::parse(&query, "CreateOptions"), Ok(WriteOptions::default()));
    }

    #[test]
    fn unknown_option_values_are_refused() {
        for query in ["dryRun=Some", "fieldValidation=Loose"] {
            let refused =
                WriteOptions::parse(&Query::parse(Some(query)), "PatchOptions").unwrap_err();
            assert_eq!(refused.code, 422, "{query}");
        }
        let strict = Query::parse(Some("dryRun=All&fieldValidation=Strict"));
        assert_eq!(
            WriteOptions::parse(&strict, "PatchOptions"),
            Ok(WriteOptions {
                dry_run: true,
                field_validation: FieldValidation::Strict,
                ..WriteOptions::default()
            })
        );
    }

    #[test]
    fn only_an_apply_has_force_and_it_needs_a_manager() {
        let options = |query, is_apply| {
            let options = WriteOptions::of_patch(&Query::parse(Some(query)), is_apply);
            options.map(|options| options.force).map_err(|status| status.message)
        };
        let begin = "PatchOptions.meta.k8s.io \"\" is invalid: ";
        assert_eq!(options("fieldManager=a&force=true", true), Ok(true));
        assert_eq!(options("fieldManager=a&force=false", true), Ok(false));
        assert_eq!(
            options("force=true", true),
            Err(format!("{begin}fieldManager: Required value: is required for apply patch"))
        );
        assert_eq!(
            options("force=false", false),
            Err(format!("{begin}force: Forbidden: may not be specified for non-apply patch"))
        );
    }

    #[test]
    fn refused_options_name_the_fault() {
        let message = |query: &str| {
            WriteOptions::parse(&Query::parse(Some(query)), "CreateOptions").unwrap_err().message
        };
        let begin = "CreateOptions.meta.k8s.io \"\" is invalid: ";
        for (query, fault) in [
            ("dryRun=Some", "dryRun: Unsupported value: [\"Some\"]: supported values: \"All\""),
            (
                "dryRun=All&dryRun=true",
                "dryRun: Unsupported value: [\"All\",\"true\"]: supported values: \"All\"",
            ),
            (
                "fieldManager=a%01",
                "fieldManager: Invalid value: \"a\\x01\": invalid character U+0001 (at position 1)",
            ),
        ] {
            assert_eq!(message(query), format!("{begin}{fault}"));
        }
        assert_eq!(
            message(&format!("fieldManager={}", "a".repeat(129))),
            format!("{begin}fieldManager: Too long: may not be more than 128 bytes")
        );
    }

    #[test]
    fn delete_options_come_from_body_or_query() {
        let none = Query::default();
        let body = json!({
            "kind": "DeleteOptions", "apiVersion": "v1", "propagationPolicy": "Foreground",
            "gracePeriodSeconds": 5, "preconditions": {"uid": "u"}, "dryRun": ["All"],
        });
        let options = delete_options(&none, Some(&body)).unwrap();
        assert_eq!(options.propagation, Some(Propagation::Foreground));
        assert_eq!(options.grace_period_seconds, Some(5));
        assert_eq!(options.preconditions.uid.as_deref(), Some("u"));
        assert!(options.dry_run);
        let query = Query::parse(Some("gracePeriodSeconds=0&propagationPolicy=Orphan"));
        let options = delete_options(&query, None).unwrap();
        assert_eq!(options.grace_period_seconds, Some(0));
        assert_eq!(options.propagation, Some(Propagation::Orphan));
        let both = json!({"propagationPolicy": "Orphan", "orphanDependents": true});
        assert_eq!(delete_options(&none, Some(&both)).unwrap_err().code, 422);
        let other = json!({"kind": "Pod"});
        assert_eq!(delete_options(&none, Some(&other)).unwrap_err().code, 400);
    }
}
