//! Controller of token Secrets.

use certs::LiveTokenKeys;
use client::light::ServiceAccount;
use objects::Identity;
use objects::validation::names::dns1123_subdomain;
use objects::view::view;
use serde::Deserialize;
use serde_json::json;
use tokio::sync::watch;

use super::plan::{ACCOUNT_NAME, belongs_to, filled, lacks_token};
use super::sign;
use crate::context::{Context, reader};
use crate::error::{Error, Result};
use crate::kit::{Controller, Reconciler, Requeue, Session};
use crate::objects::{Light, TokenSecret};

/// The longest lifetime that a TokenRequest may have: 136 years.
const UNLIMITED_SECONDS: i64 = 1 << 32;

/// Runs until cancelled.
pub async fn run(
    context: Context,
    authority: Option<watch::Receiver<String>>,
    keys: Option<LiveTokenKeys>,
) {
    Controller::new(&context, Tokens { authority: authority.clone(), keys })
        .watches::<ServiceAccount>(|delta, api| {
            let account = delta.object();
            api.queue_in(account.namespace(), |secret: &TokenSecret| {
                secret.annotation(ACCOUNT_NAME) == Some(account.name())
            });
        })
        .follows(authority)
        .run()
        .await;
}

struct Tokens {
    authority: Option<watch::Receiver<String>>,
    keys: Option<LiveTokenKeys>,
}

impl Reconciler for Tokens {
    type Object = TokenSecret;
    const ACCOUNT: &'static str = "tokens-controller";
    const WORKERS: usize = 2;

    /// As upstream, that of the controller manager itself.
    fn identity() -> Identity {
        reader()
    }

    fn concerns(secret: &TokenSecret) -> bool {
        !secret.is_terminating()
    }

    async fn reconcile(&self, api: &Session, secret: &TokenSecret) -> Result<Requeue> {
        // The annotation is anybody's text, and becomes part of a URL.
        let name =
            secret.annotation(ACCOUNT_NAME).filter(|name| dns1123_subdomain(name).is_empty());
        // Not from the cache: an account and its Secret often come in one manifest.
        let account = match name {
            Some(name) => api.live(secret.namespace(), name).await?,
            None => None,
        };
        let Some(account) = account.filter(|account| belongs_to(secret, account)) else {
            return api.delete(secret).await.map(|()| None);
        };
        let token =
            match &self.keys {
                _ if !lacks_token(secret) => None,
                Some(keys) => Some(sign::token(&keys.current(), &account, secret.name()).map_err(
                    |error| Error::Sign {
                        name: format!("the token {}", secret.name()),
                        source: error.into(),
                    },
                )?),
                None => Some(request_token(api, secret, account.name()).await?),
            };
        let authority = self.authority.as_ref().map(|pem| pem.borrow().clone());
        let wanted = filled(secret, account.uid(), token, authority);
        if wanted != secret.0 {
            api.replace(&TokenSecret(wanted)).await?;
        }
        Ok(None)
    }
}

#[view("authentication.v1.TokenRequest")]
#[derive(Deserialize)]
struct TokenRequest {
    status: Issued,
}

#[view("authentication.v1.TokenRequestStatus")]
#[derive(Default, Deserialize)]
struct Issued {
    token: _,
}

async fn request_token(api: &Session, secret: &TokenSecret, account: &str) -> Result<String> {
    let bound =
        json!({"apiVersion": "v1", "kind": "Secret", "name": secret.name(), "uid": secret.uid()});
    let body = json!({"spec": {"expirationSeconds": UNLIMITED_SECONDS, "boundObjectRef": bound}});
    let accounts = api.objects::<ServiceAccount>(secret.namespace());
    Ok(accounts.post::<TokenRequest>(account, "token", &body).await?.status.token)
}
