//! Controller that signs the ConfigMap `kube-public/cluster-info`.

use client::light::ConfigMap;
use tokio::sync::watch;

use super::signature::{FOLLOWS_AUTHORITY, plan};
use crate::context::Context;
use crate::error::Result;
use crate::kit::{Controller, Reconciler, Requeue, Session};
use crate::objects::{BootstrapToken, ClusterInfo, Light};

/// Runs until cancelled.
pub async fn run(context: Context, authority: Option<watch::Receiver<String>>) {
    Controller::new(&context, Signer(authority.clone()))
        .watches::<BootstrapToken>(|_, api| api.queue_all(|_: &ClusterInfo| true))
        .follows(authority)
        .run()
        .await;
}

struct Signer(Option<watch::Receiver<String>>);

impl Reconciler for Signer {
    type Object = ClusterInfo;
    const ACCOUNT: &'static str = "bootstrap-signer";
    const WORKERS: usize = 1;

    async fn reconcile(&self, api: &Session, stored: &ClusterInfo) -> Result<Requeue> {
        let authority = stored.annotation(FOLLOWS_AUTHORITY).and(self.0.as_ref());
        let pem = authority.map(|pem| pem.borrow().clone());
        let data = plan(stored.data.clone(), pem.as_deref(), &api.cache().list(), api.now());
        if data != stored.data {
            api.replace(&ClusterInfo(ConfigMap { data, ..stored.0.clone() })).await?;
        }
        Ok(None)
    }
}
