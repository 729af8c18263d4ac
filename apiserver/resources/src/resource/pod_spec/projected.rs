//! Validation of projected volumes: files from several sources in one directory.

use std::collections::BTreeSet;

use serde_json::Value;

use super::super::certificate_signing_request::validate_signer_name;
use super::files::{validate_defaults, validate_fact, validate_keys, validate_place};
use super::volumes::validate_user;
use crate::resource::checks;
use objects::fields::{at, has, items, map, number, text};
use objects::validation::{FieldError, names, values};

const SOURCES: [&str; 6] = [
    "secret",
    "configMap",
    "downwardAPI",
    "serviceAccountToken",
    "clusterTrustBundle",
    "podCertificate",
];
const KEY_TYPES: [&str; 6] =
    ["RSA3072", "RSA4096", "ECDSAP256", "ECDSAP384", "ECDSAP521", "ED25519"];
const FILES_OF_CERTIFICATE: [&str; 3] = ["credentialBundlePath", "keyPath", "certificateChainPath"];

const SHORTEST_CERTIFICATE_SECONDS: i64 = 3600;
/// 91 days; a day for the signers of Kubernetes.
const LONGEST_CERTIFICATE_SECONDS: i64 = 91 * DAY_SECONDS;
const DAY_SECONDS: i64 = 86_400;

/// Validates the projected volume at `path`.
pub(super) fn validate(volume: &Value, path: &str) -> Vec<FieldError> {
    let mut errors = validate_defaults(volume, path);
    let mut taken = BTreeSet::new();
    for (source, here) in values::each(volume, "sources", path) {
        let mut count = 0;
        for kind in SOURCES {
            let Some(found) = at(source, kind) else { continue };
            count += 1;
            errors.extend(validate_source(found, kind, &format!("{here}.{kind}"), path));
            for (file, shown) in files(found, kind) {
                if !file.is_empty() && !taken.insert(file) {
                    errors.push(FieldError::invalid(path, shown, "conflicting duplicate paths"));
                }
            }
        }
        if count > 1 {
            let detail = "may not specify more than 1 volume type per source";
            errors.push(FieldError::forbidden(here, detail));
        }
    }
    errors
}

/// Paths of the files that a source makes, each with what names it in errors.
fn files<'a>(source: &'a Value, kind: &str) -> Vec<(&'a str, &'a str)> {
    let of_items = |item: &'a Value| text(item, "path");
    match kind {
        "secret" | "configMap" => {
            let name = text(source, "name");
            items(source, "items").iter().map(|item| (of_items(item), name)).collect()
        }
        "downwardAPI" => {
            items(source, "items").iter().map(|item| (of_items(item), of_items(item))).collect()
        }
        "clusterTrustBundle" => vec![(text(source, "path"), text(source, "path"))],
        "podCertificate" => {
            FILES_OF_CERTIFICATE.map(|field| (text(source, field), text(source, field))).to_vec()
        }
        // As upstream, a token may hide another file.
        _ => Vec::new(),
    }
}

/// Validates a source at `path` of the volume at `volume`.
fn validate_source(source: &Value, kind: &str, path: &str, volume: &str) -> Vec<FieldError> {
    match kind {
        "secret" | "configMap" => {
            let name = values::required(source, "name", path);
            name.into_iter().chain(validate_keys(source, path)).collect()
        }
        "downwardAPI" => {
            items(source, "items").iter().flat_map(|item| validate_fact(item, path)).collect()
        }
        "serviceAccountToken" => validate_token(source, path, volume),
        "clusterTrustBundle" => validate_bundle(source, path),
        _ => validate_certificate(source, path),
    }
}

fn validate_token(token: &Value, path: &str, volume: &str) -> Vec<FieldError> {
    let seconds = number(token, "expirationSeconds");
    let mut errors = Vec::from_iter(checks::token_lifetime(path, seconds));
    // Upstream's path is that of the volume.
    let place = format!("{volume}.path");
    match text(token, "path") {
        "" => errors.push(FieldError::required(place, "")),
        file => errors.extend(validate_place(file, &place)),
    }
    errors.extend(validate_user(token, "user", path));
    errors
}

fn validate_bundle(bundle: &Value, path: &str) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let selector = at(bundle, "labelSelector");
    match (has(bundle, "name"), has(bundle, "signerName")) {
        (true, true) => {
            let detail = "only one of name and signerName may be used";
            errors.push(FieldError::invalid(path, bundle.clone(), detail));
        }
        (true, false) => {
            let name = text(bundle, "name");
            let here = format!("{path}.name");
            if name.is_empty() {
                errors.push(FieldError::required(&here, "must be a valid object name"));
            }
            // What comes before is the name of the signer.
            let last = name.rsplit(':').next().unwrap_or_default();
            errors.extend(names::dns1123_subdomain(last).into_iter().map(|fault| {
                let detail = format!("not a valid clustertrustbundlename: {fault}");
                FieldError::invalid(&here, name, detail)
            }));
            if let Some(selector) = selector {
                let detail = "labelSelector must be unset if name is specified";
                let path = format!("{path}.labelSelector");
                errors.push(FieldError::invalid(path, selector.clone(), detail));
            }
        }
        (false, true) => {
            let signer = text(bundle, "signerName");
            let here = format!("{path}.signerName");
            if signer.is_empty() {
                errors.push(FieldError::required(&here, "must be a valid signer name"));
            }
            errors.extend(validate_signer_name(&here, signer));
            errors.extend(checks::selector(bundle, "labelSelector", path));
        }
        (false, false) => {
            errors.push(FieldError::required(path, "either name or signerName must be specified"));
        }
    }
    errors.extend(values::required(bundle, "path", path));
    errors.extend(validate_place(text(bundle, "path"), &format!("{path}.path")));
    errors.extend(validate_user(bundle, "user", path));
    errors
}

fn validate_certificate(certificate: &Value, path: &str) -> Vec<FieldError> {
    const SECONDS: &str = "maxExpirationSeconds";
    let signer = text(certificate, "signerName");
    let mut errors = validate_signer_name(&format!("{path}.signerName"), signer);
    errors.extend(checks::annotations(certificate, "userAnnotations", path));
    for (key, _) in map(certificate, "userAnnotations")
        .into_iter()
        .flatten()
        .filter(|(key, _)| !key.contains('/'))
    {
        let detail = "must be a domain-prefixed key (such as \"acme.io/foo\")";
        errors.push(FieldError::invalid(format!("{path}.userAnnotations"), key.as_str(), detail));
    }
    let kind = text(certificate, "keyType");
    errors.extend(checks::supported(format!("{path}.keyType"), kind, &KEY_TYPES));
    if has(certificate, SECONDS) {
        let seconds = number(certificate, SECONDS);
        let is_internal = signer.starts_with("kubernetes.io/");
        let longest = if is_internal { DAY_SECONDS } else { LONGEST_CERTIFICATE_SECONDS };
        let bound = match seconds {
            ..SHORTEST_CERTIFICATE_SECONDS => Some(format!(">= {SHORTEST_CERTIFICATE_SECONDS}")),
            _ if seconds > longest => Some(format!("<= {longest}")),
            _ => None,
        };
        errors.extend(bound.map(|bound| {
            let detail = format!("if provided, {SECONDS} must be {bound}");
            FieldError::invalid(format!("{path}.{SECONDS}"), seconds, detail)
        }));
    }
    let files = FILES_OF_CERTIFICATE.map(|field| (field, text(certificate, field)));
    for (field, file) in files {
        errors.extend(validate_place(file, &format!("{path}.{field}")));
    }
    if files.iter().all(|(_, file)| file.is_empty()) {
        let detail = "specify at least one of credentialBundlePath, keyPath, and \
                      certificateChainPath";
        errors.push(FieldError::required(path, detail));
    }
    errors.extend(validate_user(certificate, "user", path));
    errors
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use objects::validation::aggregate;

    #[test]
    fn sources() {
        let token = |seconds: i64| json!({"serviceAccountToken": {"path": "t", "expirationSeconds": seconds}});
        let cpu = json!({"path": "cpu", "resourceFieldRef": {
            "containerName": "a", "resource": "limits.cpu"}});
        for (source, wanted) in [
            (json!({}), "[]"),
            (token(600), "[]"),
            (
                token(60),
                "s.serviceAccountToken.expirationSeconds: Invalid value: 60: may not specify a \
                 duration less than 10 minutes",
            ),
            (json!({"secret": {}}), "s.secret.name: Required value"),
            (json!({"downwardAPI": {"items": [cpu]}}), "[]"),
            (
                json!({"downwardAPI": {"items": [cpu, cpu]}}),
                "v: Invalid value: \"cpu\": conflicting duplicate paths",
            ),
            (
                json!({"secret": {"name": "a"}, "configMap": {"name": "b"}}),
                "s: Forbidden: may not specify more than 1 volume type per source",
            ),
            (json!({"clusterTrustBundle": {"name": "example.com:ca:roots", "path": "ca"}}), "[]"),
            (
                json!({"clusterTrustBundle": {"path": "ca"}}),
                "s.clusterTrustBundle: Required value: either name or signerName must be specified",
            ),
            (
                json!({"podCertificate": {"signerName": "a.b/c", "keyType": "ED25519",
                    "maxExpirationSeconds": 60}}),
                "[s.podCertificate.maxExpirationSeconds: Invalid value: 60: if provided, \
                 maxExpirationSeconds must be >= 3600, s.podCertificate: Required value: specify at \
                 least one of credentialBundlePath, keyPath, and certificateChainPath]",
            ),
        ] {
            let errors = aggregate(&validate(&json!({"sources": [source]}), "v"));
            assert_eq!(errors.replace("v.sources[0]", "s"), wanted);
        }
    }
}
