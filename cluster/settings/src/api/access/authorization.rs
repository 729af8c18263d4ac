//! Flags of authorization.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use apiserver::access::{Access, AuthorizationWebhook, Mode, ReviewSettings, read_authorizers};
use local::exit::Usage;

use crate::api::contradiction;
use crate::declaration::Declared;
use crate::flags::duration_or_zero;
use crate::kinds::Input;

/// Time limit of a webhook that flags describe, as upstream.
pub const WEBHOOK_TIMEOUT: Duration = Duration::from_secs(30);

#[derive(Clone, Debug, Declared)]
#[setting(scope = EachNode, topic = Access)]
pub struct AuthorizationOptions {
    /// Authorizers in order: Node, RBAC, Webhook, AlwaysAllow, AlwaysDeny [default: Node,RBAC]
    #[arg(long, value_name = "MODES", value_delimiter = ',')]
    #[setting(protects_unless("AlwaysAllow"))]
    authorization_mode: Vec<String>,
    /// AuthorizationConfiguration: the same, with several webhooks and their conditions
    #[arg(long, value_name = "FILE", hide_short_help = true)]
    #[arg(conflicts_with_all = ["authorization_mode", "authorization_webhook_config_file"])]
    #[setting(protects)]
    authorization_config: Option<Input>,
    /// Kubeconfig of the mode Webhook
    #[arg(long, value_name = "FILE", hide_short_help = true)]
    #[setting(protects)]
    authorization_webhook_config_file: Option<Input>,
    /// API version of the webhook's SubjectAccessReviews
    #[arg(long, value_name = "VERSION", hide_short_help = true)]
    #[arg(default_value = "v1beta1", value_parser = ["v1", "v1beta1"])]
    #[setting(protects)]
    authorization_webhook_version: String,
    /// Time to cache the webhook's "authorized" responses
    #[arg(long, value_name = "DURATION", hide_short_help = true)]
    #[arg(default_value = "5m", value_parser = duration_or_zero)]
    authorization_webhook_cache_authorized_ttl: Duration,
    /// Time to cache the webhook's "unauthorized" responses
    #[arg(long, value_name = "DURATION", hide_short_help = true)]
    #[arg(default_value = "30s", value_parser = duration_or_zero)]
    authorization_webhook_cache_unauthorized_ttl: Duration,
}

impl AuthorizationOptions {
    pub fn is_given(&self) -> bool {
        self.authorization_config.is_some() || !self.authorization_mode.is_empty()
    }

    /// Checks the authorizers, also those of a file, against `--hardened`.
    pub fn check_hardened(&self) -> anyhow::Result<()> {
        let authorizers = self.open()?;
        let has = |is: fn(&Mode) -> bool| authorizers.iter().any(|(_, mode)| is(mode));
        if has(|mode| matches!(mode, Mode::AlwaysAllow))
            || !has(|mode| matches!(mode, Mode::Node))
            || !has(|mode| matches!(mode, Mode::Rbac))
        {
            let flag = "--authorization-mode or --authorization-config with AlwaysAllow, or without Node or RBAC,";
            return Err(contradiction(flag).into());
        }
        Ok(())
    }

    pub fn open(&self) -> anyhow::Result<Vec<(String, Mode)>> {
        let has_webhook = self.authorization_mode.iter().any(|mode| mode == "Webhook");
        if has_webhook != self.authorization_webhook_config_file.is_some() {
            let text = "--authorization-webhook-config-file and Webhook in --authorization-mode must be given together";
            return Err(Usage(text.to_owned()).into());
        }
        match (&self.authorization_config, &self.authorization_mode[..]) {
            (Some(file), _) => read_authorizers(file).context("--authorization-config"),
            (None, []) => Ok(Access::default().authorizers),
            (None, modes) => {
                modes.iter().map(|name| Ok((name.to_lowercase(), self.mode(name)?))).collect()
            }
        }
    }

    fn mode(&self, name: &str) -> anyhow::Result<Mode> {
        let ("Webhook", Some(kubeconfig)) = (name, &self.authorization_webhook_config_file) else {
            return Ok(name
                .parse()
                .map_err(|error| Usage(format!("--authorization-mode: {error}")))?);
        };
        let webhook = AuthorizationWebhook::open(ReviewSettings {
            kubeconfig: kubeconfig.to_path_buf(),
            version: self.authorization_webhook_version.clone(),
            timeout: WEBHOOK_TIMEOUT,
            accepted_ttl: self.authorization_webhook_cache_authorized_ttl,
            refused_ttl: self.authorization_webhook_cache_unauthorized_ttl,
        });
        Ok(Mode::Webhook(Arc::new(webhook.context("--authorization-webhook-config-file")?)))
    }
}
