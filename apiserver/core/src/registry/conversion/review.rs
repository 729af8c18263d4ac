//! `ConversionReview`: the request to a webhook, and the check of its response.

use objects::bounds::Size;
use objects::fields::{at, at_mut, items, text};
use objects::validation::metadata::{validate_annotations, validate_labels};
use objects::validation::{aggregate, quote};
use serde_json::{Value, json};

const KIND: &str = "ConversionReview";

/// The review that asks for `objects` in `api_version`. `webhook` is `spec.conversion.webhook`.
pub fn request(webhook: &Value, uid: &str, api_version: &str, objects: Vec<Value>) -> Value {
    let mut versions = items(webhook, "conversionReviewVersions").iter().filter_map(Value::as_str);
    let version = versions.find(|version| matches!(*version, "v1" | "v1beta1")).unwrap_or("v1");
    let mut review = json!({
        "apiVersion": format!("apiextensions.k8s.io/{version}"),
        "kind": KIND,
        "request": {"uid": uid, "desiredAPIVersion": api_version},
    });
    review["request"]["objects"] = objects.into();
    review
}

/// The objects of the answer to `request`. An error continues "conversion webhook for … ".
pub fn converted(request: &Value, mut answer: Value) -> Result<Vec<Value>, String> {
    check_result(request, &answer).map_err(|fault| format!("failed: {fault}"))?;
    let sent = items(request, "request.objects");
    let objects = at_mut(&mut answer, "response.convertedObjects").and_then(Value::as_array_mut);
    let mut objects = objects.map(std::mem::take).unwrap_or_default();
    if objects.len() != sent.len() {
        return Err(format!("returned {} objects, expected {}", objects.len(), sent.len()));
    }
    for (index, (object, sent)) in objects.iter_mut().zip(sent).enumerate() {
        check_identity(object, sent, text(request, "request.desiredAPIVersion"))
            .map_err(|fault| format!("returned invalid object at index {index}: {fault}"))?;
        object["metadata"] = metadata(object, sent).map_err(|fault| {
            format!("returned invalid metadata in object at index {index}: {fault}")
        })?;
        Size::of(object)
            .check_change(Size::of(sent))
            .map_err(|excess| format!("returned an object at index {index} that {excess}"))?;
    }
    Ok(objects)
}

fn check_result(request: &Value, answer: &Value) -> Result<(), String> {
    // Webhooks of v1beta1 need not repeat type and uid.
    let is_strict = text(request, "apiVersion").ends_with("/v1");
    let (expected, found) = (kind_of(request), kind_of(answer));
    if is_strict && expected != found {
        return Err(format!("expected webhook response of {expected}, got {found}"));
    }
    let response = at(answer, "response").ok_or("no response provided")?;
    let (expected, found) = (text(request, "request.uid"), text(response, "uid"));
    if is_strict && expected != found {
        return Err(format!("expected response.uid={}, got {}", quote(expected), quote(found)));
    }
    match (text(response, "result.status"), text(response, "result.message")) {
        ("Success", _) => Ok(()),
        (status, "") => Err(format!("response.result.status was '{status}', not 'Success'")),
        (_, message) => Err(message.to_owned()),
    }
}

/// `example.com/v1, Kind=Widget`
pub fn kind_of(object: &Value) -> String {
    format!("{}, Kind={}", text(object, "apiVersion"), text(object, "kind"))
}

fn check_identity(object: &Value, sent: &Value, api_version: &str) -> Result<(), String> {
    let found = text(object, "apiVersion");
    if found != api_version {
        return Err(format!("invalid groupVersion (expected {api_version}, received {found})"));
    }
    for (name, path) in [
        ("kind", "kind"),
        ("name", "metadata.name"),
        ("namespace", "metadata.namespace"),
        ("UID", "metadata.uid"),
    ] {
        let (expected, found) = (text(sent, path), text(object, path));
        if expected != found {
            return Err(format!("must have the same {name}: {expected} != {found}"));
        }
    }
    Ok(())
}

/// The metadata that was sent, with the webhook's labels and annotations: it may change no other.
fn metadata(object: &Value, sent: &Value) -> Result<Value, String> {
    let mut metadata = sent["metadata"].as_object().cloned().unwrap_or_default();
    for field in ["labels", "annotations"] {
        let path = format!("metadata.{field}");
        let before = metadata.remove(field);
        let Some(value) = at(object, &path) else { continue };
        if before.as_ref() != Some(value) {
            let entries = value.as_object().filter(|map| map.values().all(Value::is_string));
            let entries = entries.ok_or_else(|| format!("{path} must be a map of strings"))?;
            let validate = if field == "labels" { validate_labels } else { validate_annotations };
            let errors = validate(entries, &path);
            if !errors.is_empty() {
                return Err(aggregate(&errors));
            }
        }
        metadata.insert(field.to_owned(), value.clone());
    }
    Ok(metadata.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_webhook_changes_content_but_not_identity() {
        let sent = json!({"apiVersion": "g/v1", "kind": "K", "metadata": {"name": "a"}});
        let request = request(&json!({}), "1", "g/v2", vec![sent]);
        let metadata = json!({"name": "a", "labels": {"x": "y"}, "finalizers": ["f"]});
        let good = json!({"apiVersion": request["apiVersion"], "kind": KIND, "response": {
            "uid": "1", "result": {"status": "Success"},
            "convertedObjects": [{"apiVersion": "g/v2", "kind": "K", "metadata": metadata}]}});
        let objects = converted(&request, good.clone()).unwrap();
        assert_eq!(objects[0]["metadata"], json!({"name": "a", "labels": {"x": "y"}}));
        let mut deep = good["response"]["convertedObjects"][0].clone();
        deep["spec"] = (0..120).fold(json!(1), |inner, _| json!([inner]));
        for (pointer, value, wanted) in [
            ("/convertedObjects/0", deep, "limit of 120 levels"),
            ("", json!(null), "no response provided"),
            ("/uid", json!("2"), "expected response.uid"),
            ("/result", json!({"message": "no way"}), "failed: no way"),
            ("/convertedObjects", json!([]), "returned 0 objects, expected 1"),
            ("/convertedObjects/0", json!(7), "invalid groupVersion"),
            ("/convertedObjects/0/metadata/name", json!("b"), "same name: a != b"),
            ("/convertedObjects/0/metadata/labels/x", json!(1), "a map of strings"),
            ("/convertedObjects/0/metadata/labels/x", json!("a b"), "Invalid value"),
        ] {
            let mut answer = good.clone();
            *answer["response"].pointer_mut(pointer).unwrap() = value;
            let fault = converted(&request, answer).unwrap_err();
            assert!(fault.contains(wanted), "{fault}");
        }
    }
}
