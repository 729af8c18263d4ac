//! Controller of token Secrets.

use std::sync::OnceLock;

use certs::LiveTokenKeys;
use client::cache::Config as Selection;
use client::{Cache, Delta, ObjectKey, WorkQueue};
use k8s_openapi::api::core::v1::{Secret, ServiceAccount};
use kube::api::{DeleteParams, PostParams, Request};
use kube::{Api, Client, Resource};
use objects::Identity;
use serde_json::{Value, json};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::plan::{ACCOUNT_NAME, belongs_to, filled, lacks_token};
use crate::context::{Context, reconcile_all};
use crate::error::{failed, is_not_found};
use crate::objects::Light;
use crate::write;

/// The longest lifetime that a TokenRequest may have: 136 years.
const UNLIMITED_SECONDS: i64 = 1 << 32;
/// Secrets handled at a time.
const WORKERS: usize = 2;

struct Controller {
    client: Client,
    secrets: Cache<Secret>,
    /// Started for the first token Secret: most clusters have none.
    accounts: OnceLock<Cache<ServiceAccount>>,
    authority: Option<watch::Receiver<String>>,
    keys: Option<LiveTokenKeys>,
    queue: WorkQueue<ObjectKey>,
    cancel: CancellationToken,
}

/// Runs until cancelled, as upstream under the identity of the controller manager itself.
pub async fn run(
    context: Context,
    identity: Identity,
    authority: Option<watch::Receiver<String>>,
    keys: Option<LiveTokenKeys>,
) {
    let (client, cancel) = ((context.connector)(identity), context.cancel);
    let tokens = Selection::fields("type=kubernetes.io/service-account-token");
    let secrets = Cache::start(Api::all(client.clone()), tokens, cancel.clone());
    let queue = WorkQueue::default();
    let changed = queue.clone();
    secrets.on_change(move |delta: &Delta<Secret>| changed.add(ObjectKey::of(&**delta.object())));
    let this =
        &Controller { client, secrets, accounts: OnceLock::new(), authority, keys, queue, cancel };
    let reconciling =
        reconcile_all(this.queue.clone(), WORKERS, this.cancel.clone(), |key| async move {
            match this.reconcile(&key).await {
                Err(error) if is_not_found(&error) => Ok(()),
                result => result.map_err(failed(|| format!("fill Secret {key}"))),
            }
        });
    tokio::join!(reconciling, this.follow_authority());
}

impl Controller {
    async fn follow_authority(&self) {
        let Some(mut authority) = self.authority.clone() else { return };
        while authority.changed().await.is_ok() {
            self.secrets.list().iter().for_each(|secret| self.queue.add(ObjectKey::of(&**secret)));
        }
    }

    fn follow_accounts(&self) -> Cache<ServiceAccount> {
        let accounts =
            Cache::start(Api::all(self.client.clone()), Selection::default(), self.cancel.clone());
        let (secrets, queue) = (self.secrets.clone(), self.queue.clone());
        accounts.on_change(move |delta: &Delta<ServiceAccount>| {
            let account = delta.object();
            for secret in secrets.list_namespace(account.namespace()) {
                if secret.annotation(ACCOUNT_NAME) == Some(account.name()) {
                    queue.add(ObjectKey::of(&*secret));
                }
            }
        });
        accounts
    }

    async fn reconcile(&self, key: &ObjectKey) -> kube::Result<()> {
        let Some(secret) = self.secrets.get(key).filter(|secret| !secret.is_terminating()) else {
            return Ok(());
        };
        self.accounts.get_or_init(|| self.follow_accounts()).synced().await;
        let (client, namespace) = (&self.client, secret.namespace());
        let name = secret.annotation(ACCOUNT_NAME).unwrap_or_default();
        // The annotation is anybody's text, and becomes part of a URL.
        let is_name = objects::validation::names::dns1123_subdomain(name).is_empty();
        // Not from the cache: an account and its Secret often come in one manifest.
        let account = if is_name { write::get(client, namespace, name).await? } else { None };
        let Some(account) = account.filter(|account| belongs_to(&secret, account)) else {
            let (uid, params) = (Some(secret.uid()), DeleteParams::default());
            return write::delete::<Secret>(client, namespace, &key.name, uid, params).await;
        };
        let token = match &self.keys {
            _ if !lacks_token(&secret) => None,
            Some(keys) => {
                let signed = super::sign::token(&keys.current(), &account, &key.name);
                Some(signed.map_err(|error| kube::Error::Service(error.into()))?)
            }
            None => self.request_token(&secret, name).await?,
        };
        let authority = self.authority.as_ref().map(|pem| pem.borrow().clone());
        let wanted = filled(&secret, account.uid(), token, authority);
        if wanted != *secret {
            Api::namespaced(client.clone(), namespace)
                .replace(&key.name, &PostParams::default(), &wanted)
                .await?;
        }
        Ok(())
    }

    async fn request_token(&self, secret: &Secret, account: &str) -> kube::Result<Option<String>> {
        let bound = json!({"apiVersion": "v1", "kind": "Secret", "name": secret.name(), "uid": secret.uid()});
        let body =
            json!({"spec": {"expirationSeconds": UNLIMITED_SECONDS, "boundObjectRef": bound}});
        let request = Request::new(ServiceAccount::url_path(&(), Some(secret.namespace())))
            .create_subresource("token", account, &PostParams::default(), body.to_string().into())
            .map_err(kube::Error::BuildRequest)?;
        let answer: Value = self.client.request(request).await?;
        Ok(answer["status"]["token"].as_str().map(str::to_owned))
    }
}
