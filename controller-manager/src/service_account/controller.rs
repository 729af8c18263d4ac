//! Controller that creates the ServiceAccount where it is missing.

use serde_json::json;

use crate::context::Context;
use crate::error::Result;
use crate::kit::{Controller, Reconciler, Requeue, Session};
use crate::objects::{DefaultAccount, Light, Namespace};

const NAME: &str = "default";

/// Runs until cancelled.
pub async fn run(context: Context) {
    // Listed beside the namespaces and not after them: the first Pod of a new cluster waits for it.
    context.caches.of::<DefaultAccount>();
    Controller::new(&context, Accounts)
        .watches::<DefaultAccount>(|delta, api| api.queue("", delta.object().namespace()))
        .run()
        .await;
}

struct Accounts;

impl Reconciler for Accounts {
    type Object = Namespace;
    const ACCOUNT: &'static str = "service-account-controller";

    fn concerns(namespace: &Namespace) -> bool {
        !namespace.is_terminating()
    }

    async fn reconcile(&self, api: &Session, namespace: &Namespace) -> Result<Requeue> {
        if api.cache::<DefaultAccount>().find(namespace.name(), NAME).is_none() {
            api.ensure::<DefaultAccount>(namespace.name(), json!({"metadata": {"name": NAME}}))
                .await?;
        }
        Ok(None)
    }
}
