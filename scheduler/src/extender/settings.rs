//! An item of `extenders` in KubeSchedulerConfiguration.

use std::time::Duration;

use client::https::{Webhook, WebhookTls};
use serde::Deserialize;

use crate::cluster::PodInfo;

const DEFAULT_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub(super) struct Settings {
    pub url_prefix: String,
    pub filter_verb: String,
    pub prioritize_verb: String,
    pub bind_verb: String,
    preempt_verb: String,
    pub weight: u32,
    pub node_cache_capable: bool,
    pub ignorable: bool,
    #[serde(rename = "enableHTTPS")]
    enable_https: bool,
    tls_config: Option<WebhookTls>,
    http_timeout: Option<String>,
    managed_resources: Vec<ManagedResource>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct ManagedResource {
    name: String,
    #[serde(default)]
    ignored_by_scheduler: bool,
}

#[derive(Deserialize)]
#[serde(try_from = "Settings")]
pub struct Extender {
    pub(super) settings: Settings,
    pub(super) webhook: Webhook,
    pub(super) timeout: Duration,
}

impl TryFrom<Settings> for Extender {
    type Error = String;

    fn try_from(mut settings: Settings) -> Result<Self, String> {
        let fault = |text: &str| format!("extenders: {:?}: {text}", settings.url_prefix);
        let is_https = settings.url_prefix.starts_with("https://");
        for (is_wrong, text) in [
            (
                !is_https && !settings.url_prefix.starts_with("http://"),
                "urlPrefix must begin with http:// or https://",
            ),
            (!is_https && settings.enable_https, "enableHTTPS needs a urlPrefix with https://"),
            (!settings.preempt_verb.is_empty(), "preemptVerb is not supported; leave it out"),
            (
                !settings.prioritize_verb.is_empty() && settings.weight == 0,
                "prioritizeVerb needs a positive weight",
            ),
            (
                settings.managed_resources.iter().any(|resource| !resource.name.contains('/')),
                "managedResources must be extended resources, such as example.com/gpu",
            ),
        ] {
            if is_wrong {
                return Err(fault(text));
            }
        }
        let timeout = match base::duration::parse(settings.http_timeout.as_deref().unwrap_or("0")) {
            Ok(Duration::ZERO) => DEFAULT_TIMEOUT,
            Ok(timeout) => timeout,
            Err(error) => return Err(fault(&format!("httpTimeout {error}"))),
        };
        let webhook = Webhook::new(settings.tls_config.take().unwrap_or_default());
        let webhook = webhook.map_err(|error| fault(&format!("tlsConfig: {error}")))?;
        Ok(Self { settings, webhook, timeout })
    }
}

impl Extender {
    pub fn binds(&self) -> bool {
        !self.settings.bind_verb.is_empty()
    }

    pub fn needs_whole_nodes(&self) -> bool {
        !self.settings.node_cache_capable
    }

    pub fn is_interested(&self, pod: &PodInfo) -> bool {
        let managed = &self.settings.managed_resources;
        managed.is_empty() || managed.iter().any(|resource| pod.requests.scalar(&resource.name) > 0)
    }

    /// Resources that NodeResourcesFit leaves to this extender.
    pub fn ignored_resources(&self) -> impl Iterator<Item = String> {
        let managed = self.settings.managed_resources.iter();
        managed
            .filter(|resource| resource.ignored_by_scheduler)
            .map(|resource| resource.name.clone())
    }
}

impl std::fmt::Debug for Extender {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.settings.url_prefix)
    }
}
