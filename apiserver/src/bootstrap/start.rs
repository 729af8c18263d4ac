//! The writes of a start. A store without space puts them off: the API is needed to make room.

use std::time::Duration;

use apiserver_core::authz::default_roles::DefaultRoles;
use apiserver_core::cache::is_damage;
use apiserver_core::kinds::service::ServiceNetwork;

use super::write::Existing;
use super::{BootstrapError, Peers, retired, roles, run};

/// Pause between attempts while the store is full.
const RETRY_PAUSE: Duration = Duration::from_secs(2);

pub struct StartWrites {
    pub peers: Peers,
    pub roles: DefaultRoles,
    pub network: ServiceNetwork,
    /// Policy for existing objects with the apiserver's address.
    pub endpoints: Existing,
}

impl StartWrites {
    /// Writes the default roles and the bootstrap objects. Returns false if the store is full or damaged.
    pub async fn attempt(&self) -> Result<bool, BootstrapError> {
        let Peers { registry, store, own, .. } = &self.peers;
        let advertise = *own.borrow();
        let written = tokio::try_join!(
            roles::reconcile(registry, &**store, self.roles),
            run::run(registry, advertise, &self.network, self.endpoints),
        );
        match written {
            Ok(_) => {
                // Among several apiservers, `Peers` tells when it is time.
                if self.endpoints == Existing::Replace {
                    Box::pin(retired::remove_binding(registry)).await;
                }
                Ok(true)
            }
            Err(BootstrapError::Create { status, .. }) if status.code == 507 => {
                registry.storage.full.notify_one();
                Ok(false)
            }
            // The store has to stay up for the operator to delete a lost key.
            Err(BootstrapError::Create { status, .. }) if is_damage(&status) => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// Makes attempts until one succeeds.
    pub async fn catch_up(self) {
        tracing::warn!("the store is full or damaged; the cluster's own objects are updated later");
        loop {
            tokio::time::sleep(RETRY_PAUSE).await;
            match self.attempt().await {
                Ok(true) => return,
                Ok(false) => {}
                Err(error) => tracing::warn!(%error, "the cluster's own objects are not complete"),
            }
        }
    }
}
