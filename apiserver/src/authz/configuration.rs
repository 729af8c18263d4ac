//! The file of `--authorization-config`.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use apiserver_core::permission::Decision;
use apiserver_external::config_file::FileError;
use apiserver_external::config_file::expression::Expression;
use apiserver_external::config_file::file::{self, CONFIGURATION, document, each, require, typed};
use apiserver_external::webhook::ReviewSettings;
use base::duration;
use serde::Deserialize;

use super::{AuthorizationWebhook, Mode};

/// As upstream.
const MAX_TIMEOUT: Duration = Duration::from_secs(30);

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    authorizers: Vec<Entry>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Entry {
    r#type: String,
    name: String,
    webhook: Option<Webhook>,
}

#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase", default)]
struct Webhook {
    timeout: String,
    #[serde(rename = "authorizedTTL")]
    authorized_ttl: Option<String>,
    #[serde(rename = "unauthorizedTTL")]
    unauthorized_ttl: Option<String>,
    cache_authorized_requests: Option<bool>,
    cache_unauthorized_requests: Option<bool>,
    subject_access_review_version: String,
    match_condition_subject_access_review_version: Option<String>,
    failure_policy: String,
    connection_info: Connection,
    match_conditions: Vec<Condition>,
}

#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase", default)]
struct Connection {
    r#type: String,
    kube_config_file: PathBuf,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Condition {
    expression: String,
}

/// Reads an AuthorizationConfiguration.
pub fn read_authorizers(path: &Path) -> Result<Vec<(String, Mode)>, FileError> {
    file::read(path, |text| {
        let File { authorizers } =
            typed(document(text, CONFIGURATION, "AuthorizationConfiguration")?)?;
        require(!authorizers.is_empty(), "authorizers: at least one is needed")?;
        each("authorizers", authorizers, authorizer)
    })
}

fn authorizer(entry: Entry) -> Result<(String, Mode), String> {
    let is_webhook = entry.r#type == "Webhook";
    require(is_webhook == entry.webhook.is_some(), "webhook and type: Webhook go together")?;
    let mode = match entry.webhook {
        Some(webhook) => {
            Mode::Webhook(Arc::new(open(webhook).map_err(|error| format!("webhook.{error}"))?))
        }
        None => entry.r#type.parse().map_err(|error| format!("type: {error}"))?,
    };
    Ok((entry.name, mode))
}

fn open(webhook: Webhook) -> Result<AuthorizationWebhook, String> {
    let version = webhook.subject_access_review_version;
    require(
        matches!(&*version, "v1" | "v1beta1"),
        "subjectAccessReviewVersion: v1 or v1beta1 is expected",
    )?;
    require(
        webhook.match_condition_subject_access_review_version.is_none_or(|version| version == "v1"),
        "matchConditionSubjectAccessReviewVersion: v1 is expected",
    )?;
    require(
        webhook.connection_info.r#type == "KubeConfigFile",
        "connectionInfo.type: KubeConfigFile is expected",
    )?;
    let ttl = |field: &str, given: Option<String>, default: &str, caches: Option<bool>| {
        let text = if caches == Some(false) { "0" } else { given.as_deref().unwrap_or(default) };
        duration::parse(text).map_err(|_| format!("{field}: a duration such as 30s is expected"))
    };
    let timeout = duration::parse(&webhook.timeout)
        .ok()
        .filter(|time| !time.is_zero() && *time <= MAX_TIMEOUT);
    let settings = ReviewSettings {
        kubeconfig: webhook.connection_info.kube_config_file,
        version,
        timeout: timeout.ok_or("timeout: a duration of up to 30s is expected")?,
        accepted_ttl: ttl(
            "authorizedTTL",
            webhook.authorized_ttl,
            "5m",
            webhook.cache_authorized_requests,
        )?,
        refused_ttl: ttl(
            "unauthorizedTTL",
            webhook.unauthorized_ttl,
            "30s",
            webhook.cache_unauthorized_requests,
        )?,
    };
    let mut opened = AuthorizationWebhook::open(settings)
        .map_err(|error| format!("connectionInfo.kubeConfigFile: {error}"))?;
    opened.on_failure = match &*webhook.failure_policy {
        "Deny" => Decision::Deny,
        "NoOpinion" => Decision::NoOpinion,
        _ => return Err("failurePolicy: Deny or NoOpinion is expected".to_owned()),
    };
    opened.conditions = each("matchConditions", webhook.match_conditions, |condition| {
        Expression::compile("request", &condition.expression)
    })?;
    Ok(opened)
}
