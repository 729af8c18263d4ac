//! Flags of authentication by token.

use std::time::Duration;

use anyhow::Context;
use apiserver::access::{
    Anonymous, Authentication, Issuer, Providers, ReviewSettings, TokenFile, TokenWebhook,
};
use clap::builder::NonEmptyStringValueParser;
use local::exit::Usage;
use serde_json::{Value, json};

use super::authorization::WEBHOOK_TIMEOUT;
use crate::api::contradiction;
use crate::declaration::Declared;
use crate::flags::duration_or_zero;
use crate::kinds::Input;
use crate::moved::Moved;

#[derive(Clone, Debug, Declared)]
#[setting(scope = EachNode, topic = Access)]
pub struct AuthenticationOptions {
    /// AuthenticationConfiguration: OpenID Connect providers, and paths for anonymous requests
    #[arg(long, value_name = "FILE", conflicts_with_all = ["OidcOptions", "oidc_issuer_url"])]
    #[setting(protects)]
    authentication_config: Option<Input>,
    #[command(flatten)]
    oidc: OidcOptions,
    /// Static tokens, in lines of token,user,uid,"group,group"
    #[arg(long, value_name = "FILE")]
    token_auth_file: Option<Input>,
    /// Treat requests without credentials as system:anonymous; never with AlwaysAllow [default: true]
    #[arg(long, value_name = "BOOL", hide_short_help = true)]
    #[arg(num_args = 0..=1, default_missing_value = "true")]
    #[setting(protects_unless("true"))]
    anonymous_auth: Option<bool>,
    /// Accept bootstrap tokens; if false, no agent or further node can join [default: true]
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    #[setting(protects_unless("true"))]
    enable_bootstrap_token_auth: Option<bool>,
    /// Kubeconfig of a webhook that reviews unknown tokens
    #[arg(long, value_name = "FILE", hide_short_help = true)]
    authentication_token_webhook_config_file: Option<Input>,
    /// API version of the webhook's TokenReviews
    #[arg(long, value_name = "VERSION", hide_short_help = true)]
    #[arg(default_value = "v1beta1", value_parser = ["v1", "v1beta1"])]
    authentication_token_webhook_version: String,
    /// Time to cache the authentication webhook's responses
    #[arg(long, value_name = "DURATION", hide_short_help = true)]
    #[arg(default_value = "2m", value_parser = duration_or_zero)]
    authentication_token_webhook_cache_ttl: Duration,
    /// Issuer of service-account tokens; additional ones are accepted [default: https://kubernetes.default.svc]
    #[arg(long, value_name = "URL", hide_short_help = true, value_parser = NonEmptyStringValueParser::new())]
    #[setting(no_export_flag)]
    service_account_issuer: Vec<String>,
    /// URL of the service-account public keys in the discovery document [default: at this server]
    #[arg(long, value_name = "URL", hide_short_help = true)]
    service_account_jwks_uri: Option<String>,
    /// Longest lifetime of a requested service-account token, at least 1h [default: no limit]
    #[arg(long, value_name = "DURATION", hide_short_help = true, value_parser = token_lifetime)]
    #[setting(protects_unless("0", "0s"))]
    service_account_max_token_expiration: Option<Duration>,
    /// Audiences of tokens for this API [default: the issuers]
    #[arg(long, value_name = "NAMES", value_delimiter = ',', hide_short_help = true)]
    #[setting(no_export_flag)]
    api_audiences: Vec<String>,
}

#[derive(Clone, Debug, Declared)]
#[group(requires_all = ["oidc_issuer_url", "oidc_client_id"])]
#[setting(scope = EachNode, topic = Access)]
struct OidcOptions {
    /// OpenID Connect provider whose ID tokens are accepted
    #[arg(long, value_name = "URL", hide_short_help = true)]
    oidc_issuer_url: Option<String>,
    /// Audience of these tokens
    #[arg(long, value_name = "ID", hide_short_help = true)]
    oidc_client_id: Option<String>,
    /// CA certificates that verify the provider [default: the system's]
    #[arg(long, value_name = "FILE", hide_short_help = true)]
    oidc_ca_file: Option<Input>,
    /// Claim with the user's name
    #[arg(long, value_name = "CLAIM", default_value = "sub", hide_short_help = true)]
    oidc_username_claim: String,
    /// Prefix of user names, - for none [default: the provider's URL and #, but none for email]
    #[arg(long, value_name = "TEXT", hide_short_help = true)]
    #[arg(requires = "oidc_issuer_url")]
    #[setting(protects_unless("-"))]
    oidc_username_prefix: Option<String>,
    /// Claim with the user's groups
    #[arg(long, value_name = "CLAIM", hide_short_help = true)]
    oidc_groups_claim: Option<String>,
    /// Prefix of groups
    #[arg(long, value_name = "TEXT", hide_short_help = true)]
    #[arg(requires = "oidc_issuer_url")]
    #[setting(protects)]
    oidc_groups_prefix: Option<String>,
    /// Claim that tokens must have; may be repeated
    #[arg(long, value_name = "CLAIM=VALUE", value_parser = required_claim, hide_short_help = true)]
    #[arg(requires = "oidc_issuer_url")]
    #[setting(protects)]
    oidc_required_claim: Vec<Value>,
    /// Accepted signature algorithms
    #[arg(long, value_name = "NAMES", value_delimiter = ',', hide_short_help = true)]
    #[arg(default_value = "RS256", value_parser = Providers::ALGORITHMS)]
    oidc_signing_algs: Vec<String>,
}

/// The bounds are upstream's, and so is 0 for no limit.
fn token_lifetime(text: &str) -> Result<Duration, &'static str> {
    const MIN_SECONDS: u64 = 3600;
    const MAX_SECONDS: u64 = 1 << 32;
    let lifetime = duration_or_zero(text)?;
    if lifetime.is_zero() || (MIN_SECONDS..=MAX_SECONDS).contains(&lifetime.as_secs()) {
        Ok(lifetime)
    } else {
        Err("a duration between 1h and 2^32 seconds is expected")
    }
}

fn required_claim(text: &str) -> Result<Value, &'static str> {
    let (claim, value) = text.split_once('=').ok_or("CLAIM=VALUE is expected")?;
    Ok(json!({"claim": claim, "requiredValue": value}))
}

impl AuthenticationOptions {
    /// Checks the flags against `--hardened`, and returns the setting that is on.
    pub fn check_hardened(&self) -> Result<String, Usage> {
        if self.anonymous_auth == Some(true) {
            return Err(contradiction("--anonymous-auth=true"));
        }
        if self.token_auth_file.is_some() {
            return Err(contradiction("--token-auth-file"));
        }
        Ok(String::from(match (&self.authentication_config, self.anonymous_auth) {
            (_, Some(_)) => "no anonymous requests",
            (Some(_), None) => "anonymous requests only for health checks, joins or as configured",
            (None, None) => "anonymous requests only for health checks and joins",
        }))
    }

    /// `anonymous` is the meaning of `--anonymous-auth=true`.
    pub fn open(&self, anonymous: Anonymous) -> anyhow::Result<Authentication> {
        let providers = match &self.authentication_config {
            Some(file) => Some(Providers::follow(file).context("--authentication-config")?),
            None => self.oidc.open()?,
        };
        let anonymous =
            match (providers.as_ref().and_then(Providers::anonymous), self.anonymous_auth) {
                (Some(_), Some(_)) => {
                    let text =
                        "--authentication-config has `anonymous`, so leave out --anonymous-auth";
                    return Err(Usage(text.to_owned()).into());
                }
                (Some(of_file), None) => of_file,
                (None, Some(false)) => Anonymous::Only(Vec::new()),
                (None, Some(true) | None) => anonymous,
            };
        let token_file = self.token_auth_file.as_deref().map(TokenFile::read);
        Ok(Authentication {
            token_file: token_file.transpose().context("--token-auth-file")?,
            refuses_bootstrap_tokens: self.refuses_bootstrap_tokens(),
            webhook: self.webhook()?,
            issuer: self.issuer(&Moved::default()),
            providers,
            anonymous,
            ..Authentication::default()
        })
    }

    pub(super) fn refuses_bootstrap_tokens(&self) -> bool {
        self.enable_bootstrap_token_auth == Some(false)
    }

    fn webhook(&self) -> anyhow::Result<Option<TokenWebhook>> {
        let Some(kubeconfig) = &self.authentication_token_webhook_config_file else {
            return Ok(None);
        };
        let webhook = TokenWebhook::open(ReviewSettings {
            kubeconfig: kubeconfig.to_path_buf(),
            version: self.authentication_token_webhook_version.clone(),
            timeout: WEBHOOK_TIMEOUT,
            accepted_ttl: self.authentication_token_webhook_cache_ttl,
            refused_ttl: self.authentication_token_webhook_cache_ttl,
        });
        webhook.map(Some).context("--authentication-token-webhook-config-file")
    }

    /// The flags win over what a moved cluster has brought.
    pub(super) fn issuer(&self, moved: &Moved) -> Issuer {
        let (issuers, audiences) = match (&self.service_account_issuer[..], &self.api_audiences[..])
        {
            ([], []) => (&moved.issuers, &moved.audiences),
            ([], _) => (&moved.issuers, &self.api_audiences),
            _ => (&self.service_account_issuer, &self.api_audiences),
        };
        let max_seconds = self
            .service_account_max_token_expiration
            .filter(|lifetime| !lifetime.is_zero())
            .and_then(|lifetime| i64::try_from(lifetime.as_secs()).ok());
        let mut issuer = Issuer {
            key_set_url: self.service_account_jwks_uri.clone(),
            max_seconds,
            ..Issuer::default()
        };
        if let all @ [first, former @ ..] = &issuers[..] {
            (issuer.name, issuer.former_names, issuer.audiences) =
                (first.clone(), former.into(), all.into());
        }
        if !audiences.is_empty() {
            issuer.audiences.clone_from(audiences);
        }
        issuer
    }
}

impl OidcOptions {
    fn open(&self) -> anyhow::Result<Option<Providers>> {
        let Some(url) = &self.oidc_issuer_url else { return Ok(None) };
        let authority = self
            .oidc_ca_file
            .as_deref()
            .map(base::textfile::read)
            .transpose()
            .context("--oidc-ca-file")?;
        let text = |flag: &Option<String>| flag.clone().unwrap_or_default();
        let prefix = match &*text(&self.oidc_username_prefix) {
            "" if self.oidc_username_claim != "email" => format!("{url}#"),
            "-" => String::new(),
            given => given.to_owned(),
        };
        let jwt = json!({
            "issuer": {"url": url, "audiences": [self.oidc_client_id],
                "certificateAuthority": text(&authority)},
            "claimValidationRules": self.oidc_required_claim,
            "claimMappings": {
                "username": {"claim": self.oidc_username_claim, "prefix": prefix},
                "groups": {"claim": text(&self.oidc_groups_claim), "prefix": text(&self.oidc_groups_prefix)},
            },
        });
        let provider = Providers::one(jwt, self.oidc_signing_algs.clone());
        Ok(Some(
            provider
                .map_err(|error| Usage(format!("the flags --oidc-* cannot be used: {error}")))?,
        ))
    }
}
