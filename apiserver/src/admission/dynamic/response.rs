//! The AdmissionReview that a webhook answers with.

use apiserver_core::admission::Phase;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use objects::bounds::MAX_VALUES;
use objects::decode::json_up_to;
use objects::fields::{at, flag, has, items, number, text};
use resources::Status;
use resources::status::{Details, Reason};
use serde_json::Value;

pub const V1: &str = "admission.k8s.io/v1";
pub const V1BETA1: &str = "admission.k8s.io/v1beta1";

/// A failed call, which the failure policy `Ignore` passes.
#[derive(Debug, thiserror::Error)]
pub enum CallError {
    #[error("could not get REST client: {0}")]
    Client(String),
    #[error("failed to call webhook: {0}")]
    Transport(#[from] apiserver_external::outbound::Error),
    #[error("failed to call webhook: the response is not JSON: {0}")]
    Json(#[from] serde_json::Error),
    #[error("received invalid webhook response: {0}")]
    Invalid(String),
    #[error("received undecodable patch in webhook response: {0}")]
    Patch(String),
}

pub struct Response {
    /// The `response` of the review.
    pub fields: Value,
    /// A JSON patch with at least one operation.
    pub patch: Option<Value>,
}

impl Response {
    /// Reads the answer to a review of `api_version` with `uid`. Only v1 is strict about its envelope.
    pub fn read(
        body: &[u8],
        api_version: &str,
        uid: &str,
        phase: Phase,
    ) -> Result<Self, CallError> {
        // Some webhooks send the request back, with the old and the new object.
        let mut review = json_up_to(body, 2 * MAX_VALUES)?;
        if !review["response"].is_object() {
            return Err(CallError::Invalid("webhook response was absent".to_owned()));
        }
        if api_version == V1 {
            check(&review, uid, phase).map_err(CallError::Invalid)?;
        }
        let fields = review["response"].take();
        let is_patching = phase == Phase::Mutating
            && flag(&fields, "allowed")
            && !text(&fields, "patch").is_empty();
        let patch =
            if is_patching { decode_patch(&fields).map_err(CallError::Patch)? } else { None };
        Ok(Self { fields, patch })
    }

    /// The webhook's denial, if it is one.
    pub fn verdict(&self, webhook: &str) -> Result<(), Status> {
        if flag(&self.fields, "allowed") {
            return Ok(());
        }
        let status = &self.fields["status"];
        let denied = format!("admission webhook {webhook:?} denied the request");
        let message = match (text(status, "message"), text(status, "reason")) {
            ("", "") => format!("{denied} without explanation"),
            ("", cause) | (cause, _) => format!("{denied}: {cause}"),
        };
        let code =
            u16::try_from(number(status, "code")).ok().filter(|code| (400..600).contains(code));
        let mut denial =
            Status::new(code.unwrap_or(400), Reason::parse(text(status, "reason")), message);
        denial.details = at(status, "details").map(|details| Box::new(read_details(details)));
        Err(denial)
    }
}

fn read_details(details: &Value) -> Details {
    let field = |name| text(details, name).to_owned();
    let causes = items(details, "causes").iter().map(|cause| resources::status::Cause {
        reason: text(cause, "reason").to_owned().into(),
        message: text(cause, "message").to_owned(),
        field: text(cause, "field").to_owned(),
    });
    Details {
        name: field("name"),
        group: field("group"),
        kind: field("kind"),
        uid: field("uid"),
        causes: causes.collect(),
        retry_after_seconds: details["retryAfterSeconds"]
            .as_u64()
            .and_then(|seconds| seconds.try_into().ok()),
    }
}

fn check(review: &Value, uid: &str, phase: Phase) -> Result<(), String> {
    let answered = text(review, "response.uid");
    if answered != uid {
        return Err(format!("expected response.uid={uid:?}, got {answered:?}"));
    }
    let (version, kind) = (text(review, "apiVersion"), text(review, "kind"));
    if (version, kind) != (V1, "AdmissionReview") {
        let slash = if version.contains('/') { "" } else { "/" };
        return Err(format!(
            "expected webhook response of {V1}, Kind=AdmissionReview, got {slash}{version}, \
             Kind={kind}"
        ));
    }
    let has_patch = !text(review, "response.patch").is_empty();
    let fault = match (phase, has_patch, has(review, "response.patchType")) {
        (_, false, false) | (Phase::Mutating, true, true) => return Ok(()),
        (Phase::Mutating, true, false) => {
            "webhook returned response.patch but not response.patchType"
        }
        (Phase::Mutating, false, true) => {
            "webhook returned response.patchType but not response.patch"
        }
        (Phase::Validating, true, _) => "validating webhook may not return response.patch",
        (Phase::Validating, false, true) => "validating webhook may not return response.patchType",
    };
    Err(fault.to_owned())
}

fn decode_patch(response: &Value) -> Result<Option<Value>, String> {
    let bytes = BASE64.decode(text(response, "patch")).map_err(|error| error.to_string())?;
    match json_up_to(&bytes, MAX_VALUES).map_err(|error| error.to_string())? {
        // Go writes an empty list so.
        Value::Null => Ok(None),
        Value::Array(operations) if operations.is_empty() => Ok(None),
        patch @ Value::Array(_) => match text(response, "patchType") {
            "" | "JSONPatch" => Ok(Some(patch)),
            other => Err(format!("unsupported patch type {other:?}")),
        },
        _ => Err("a JSON patch is a list of operations".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_a_well_formed_approval_admits() {
        let patch = |text: &str| json!({"patchType": "JSONPatch", "patch": BASE64.encode(text)});
        let denial = |status: Value| json!({"allowed": false, "status": status});
        for (change, phase, wanted) in [
            (json!({}), Phase::Validating, "admitted"),
            (json!(7), Phase::Validating, "response was absent"),
            (json!({"uid": "x"}), Phase::Validating, "got \"x\""),
            (json!({"allowed": "true"}), Phase::Validating, "without explanation (400)"),
            (denial(json!({"code": 200, "reason": "Late"})), Phase::Mutating, ": Late (400)"),
            (denial(json!({"code": 409, "message": "no"})), Phase::Mutating, ": no (409)"),
            (patch("null"), Phase::Mutating, "admitted"),
            (patch("{}"), Phase::Mutating, "a list of operations"),
            (patch("[]"), Phase::Validating, "may not return response.patch"),
        ] {
            let response = objects::patch::merge(&json!({"uid": "1", "allowed": true}), &change);
            let review = json!({"apiVersion": V1, "kind": "AdmissionReview", "response": response});
            let read = Response::read(review.to_string().as_bytes(), V1, "1", phase);
            let outcome = match read.map(|response| response.verdict("w")) {
                Ok(Ok(())) => "admitted".to_owned(),
                Ok(Err(status)) => format!("{status} ({})", status.code),
                Err(error) => error.to_string(),
            };
            assert!(outcome.ends_with(wanted), "{change}: {outcome}");
        }
    }
}
