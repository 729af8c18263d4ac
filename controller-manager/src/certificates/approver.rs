//! Controller that approves certificate requests as `approve` decides.

use client::light::Node;
use objects::signing_request::{APPROVED, KUBELET_SERVING};

use super::approve::approval;
use super::request::{ParsedRequest, SigningRequest};
use crate::context::Context;
use crate::error::Result;
use crate::kit::{Controller, Reconciler, Requeue, Session};
use crate::objects::Light;

/// Runs until cancelled.
pub async fn run(context: Context) {
    // A request for a serving certificate stays pending until its Node exists and has the addresses.
    let controller = Controller::new(&context, Approver).watches::<Node>(|delta, api| {
        let user = format!("system:node:{}", delta.object().name());
        api.queue_all(|csr: &SigningRequest| {
            csr.spec.username == user && csr.spec.signer_name == KUBELET_SERVING && csr.is_open()
        });
    });
    controller.run().await;
}

struct Approver;

impl Reconciler for Approver {
    type Object = SigningRequest;
    const ACCOUNT: &'static str = super::ACCOUNT;
    const WORKERS: usize = 2;

    fn concerns(csr: &SigningRequest) -> bool {
        csr.is_open()
    }

    async fn reconcile(&self, api: &Session, csr: &SigningRequest) -> Result<Requeue> {
        let node = |name: &str| api.cache::<Node>().find("", name).map(|node| (*node).clone());
        match ParsedRequest::read(csr).map(|parsed| approval(&parsed, node)) {
            Ok(Some(reason)) => {
                tracing::info!(csr = csr.name(), user = csr.spec.username, "{reason}");
                let change = csr.with_condition(APPROVED, "AutoApproved", reason);
                api.update_through("approval", csr, change).await?;
            }
            Ok(None) => {}
            Err(error) => tracing::warn!(%error, "a request cannot be read"),
        }
        Ok(None)
    }
}
