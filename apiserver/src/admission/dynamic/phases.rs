//! The order of policies and webhooks within each phase.

use apiserver_core::admission::{Phase, Plugins};
use apiserver_core::cache::DamagedObject;
use apiserver_core::registry::{DynamicAdmission, Registry, Served, Write};
use async_trait::async_trait;
use resources::Status;
use serde_json::Value;

use super::reservation::{self, Reservations};
use super::{Attempt, Configuration, Reinvocation, parameters};

pub struct Phases {
    mutating: Configuration,
    validating: Configuration,
    reservations: Option<Reservations>,
}

impl Phases {
    pub fn new(served: &Served, plugins: &Plugins) -> Self {
        Self {
            mutating: Configuration::new("Mutating", served, plugins),
            validating: Configuration::new("Validating", served, plugins),
            reservations: Reservations::new(served),
        }
    }
}

#[async_trait]
impl DynamicAdmission for Phases {
    fn is_configured(&self, phase: Phase) -> Result<bool, DamagedObject> {
        let configuration = match phase {
            Phase::Mutating => &self.mutating,
            Phase::Validating => &self.validating,
        };
        configuration.check_none_lost()?;
        let reservations =
            self.reservations.as_ref().filter(|_| matches!(phase, Phase::Validating));
        Ok(!configuration.is_empty() || reservations.is_some_and(|it| !it.is_empty()))
    }

    async fn mutate(
        &self,
        registry: &Registry,
        write: Write<'_>,
        mut object: Option<&mut Value>,
        warnings: &mut Vec<String>,
    ) -> Result<bool, Status> {
        let served = registry.served();
        let mut reinvocation = Reinvocation::default();
        for round in 0..2 {
            reinvocation.round = round;
            if round > 0 {
                // An injected container gets its token and limits too.
                let before = object.as_deref().cloned();
                registry.run_plugins(Phase::Mutating, write, object.as_deref_mut(), warnings)?;
                reinvocation.changes += usize::from(object.as_deref() != before.as_ref());
            }
            let mut attempt =
                Attempt::new(registry, &served, write, object.as_deref_mut(), warnings)?;
            attempt.apply_policies(&self.mutating, &mut reinvocation).await?;
            attempt.call_mutating(&self.mutating, &mut reinvocation).await?;
            if reinvocation.changes == 0 {
                return Ok(false);
            }
        }
        Ok(true)
    }

    async fn validate(
        &self,
        registry: &Registry,
        write: Write<'_>,
        object: Option<&mut Value>,
        warnings: &mut Vec<String>,
    ) -> Result<(), Status> {
        let served = registry.served();
        let lease = reservation::lease_for(write, object.as_deref());
        let mut attempt = Attempt::new(registry, &served, write, object, warnings)?;
        attempt.check_policies(&self.validating).await?;
        attempt.call_validating(&self.validating).await?;
        // The name may have been reserved during a webhook's call, so this comes last.
        if let (Some(reservations), Some(lease)) = (&self.reservations, &lease) {
            reservations.wait(registry, lease).await?;
        }
        Ok(())
    }

    fn check_access(
        &self,
        registry: &Registry,
        write: &Write<'_>,
        object: &Value,
    ) -> Result<(), Status> {
        parameters::check_access(registry, write, object)
    }
}
