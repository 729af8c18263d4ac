//! Controller that maintains the Endpoints of each Service, and deletes them with it.

use client::ObjectKey;
use serde_json::json;

use super::handlers::{namesake, pod_changed, pods_of};
use super::objects::Endpoints;
use super::subsets::{MANAGED_BY, plan};
use crate::context::Context;
use crate::error::Result;
use crate::kit::{Controller, Reconciler, Requeue, Session, pace};
use crate::objects::{Light, Service};

const ACCOUNT: &str = "endpoint-controller";

/// Runs until cancelled.
pub async fn run(context: Context) {
    let subsets =
        Controller::new(&context, Subsets).watches(pod_changed).watches::<Endpoints>(namesake);
    let leftovers = Controller::new(&context, Leftovers).watches::<Service>(namesake);
    tokio::join!(subsets.run(), leftovers.run());
}

struct Subsets;

impl Reconciler for Subsets {
    type Object = Service;
    const ACCOUNT: &'static str = ACCOUNT;

    fn concerns(service: &Service) -> bool {
        service.selects_pods()
    }

    async fn reconcile(&self, api: &Session, service: &Service) -> Result<Requeue> {
        let existing = api.cache::<Endpoints>().get(&ObjectKey::of(service));
        let pods = pods_of(api, service);
        let planned = plan(service, &pods, existing.as_deref());
        match existing {
            None => api.ensure::<Endpoints>(service.namespace(), json!(planned)).await?,
            Some(existing) if *existing != planned => api.replace(&planned).await?,
            Some(_) => {}
        }
        pace(pods.len()).await;
        Ok(None)
    }
}

/// Endpoints whose Service is gone.
struct Leftovers;

impl Reconciler for Leftovers {
    type Object = Endpoints;
    const ACCOUNT: &'static str = ACCOUNT;

    /// Endpoints of old leader elections and hand-made ones have no Service either.
    fn concerns(endpoints: &Endpoints) -> bool {
        endpoints.label(MANAGED_BY.0) == Some(MANAGED_BY.1)
    }

    async fn reconcile(&self, api: &Session, endpoints: &Endpoints) -> Result<Requeue> {
        if api.cache::<Service>().get(&ObjectKey::of(endpoints)).is_none() {
            api.delete(endpoints).await?;
        }
        Ok(None)
    }
}
