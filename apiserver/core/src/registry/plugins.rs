//! The two phases of admission: built-in plug-ins, then policies, then webhooks.

use std::sync::Arc;

use bytes::Bytes;
use futures::FutureExt;
use objects::fields::text;
use resources::Status;
use serde_json::Value;

use super::core::Registry;
use super::lister::Cached;
use super::quota::QuotaLocks;
use super::scope::Scope;
use super::{Kind, Served};
pub use crate::admission::Operation;
pub use crate::admission::dynamic::Write;
use crate::admission::dynamic::{Attempt, Configuration, GROUP, Reinvocation, check_access};
use crate::admission::{Phase, Plugins, Request, Settings};
use crate::cache::Entry;
use crate::permission::MASTERS;

pub(super) struct Admission {
    plugins: Plugins,
    mutating: Configuration,
    validating: Configuration,
    /// The kind ResourceQuota, unless its plug-in is disabled.
    pub quotas: Option<Arc<Kind>>,
    pub quota_locks: QuotaLocks,
}

impl Admission {
    pub fn new(plugins: Plugins, served: &Served) -> Self {
        let quotas = served.resource("", "resourcequotas");
        Self {
            mutating: Configuration::new("Mutating", served, &plugins),
            validating: Configuration::new("Validating", served, &plugins),
            quotas: quotas.filter(|_| plugins.has("ResourceQuota")).cloned(),
            quota_locks: QuotaLocks::default(),
            plugins,
        }
    }
}

impl Scope<'_> {
    /// True for the server's own writes. They precede the start of any webhook, so none may block them.
    pub(super) fn is_own(&self) -> bool {
        self.identity.user == "system:apiserver" && self.identity.is_in(MASTERS)
    }

    /// Webhooks and policies do not see their own kinds, so that a broken one can be removed.
    fn is_seen_by(&self, configuration: &Configuration) -> Result<bool, Status> {
        if self.kind.row.group == GROUP || self.is_own() {
            return Ok(false);
        }
        configuration.check_none_lost()?;
        Ok(!configuration.is_empty())
    }
}

impl Registry {
    pub fn admission_settings(&self) -> &Settings {
        &self.admission.plugins.settings
    }

    /// Both phases, for a request without validation between them.
    pub async fn admit(
        &self,
        write: Write<'_>,
        mut object: Option<&mut Value>,
        warnings: &mut Vec<String>,
    ) -> Result<(), Status> {
        self.admit_mutating(write, object.as_deref_mut(), warnings).await?;
        self.admit_validating(write, object, warnings).await
    }

    /// Changes the object in place. Returns true if a policy or webhook has changed it.
    pub async fn admit_mutating(
        &self,
        write: Write<'_>,
        mut object: Option<&mut Value>,
        warnings: &mut Vec<String>,
    ) -> Result<bool, Status> {
        self.run_plugins(Phase::Mutating, write, object.as_deref_mut(), warnings)?;
        if !write.scope.is_seen_by(&self.admission.mutating)? {
            return Ok(false);
        }
        // Boxed, so that writes without webhooks do not carry the state of their calls.
        self.mutate_dynamically(write, object, warnings).boxed().await
    }

    async fn mutate_dynamically(
        &self,
        write: Write<'_>,
        mut object: Option<&mut Value>,
        warnings: &mut Vec<String>,
    ) -> Result<bool, Status> {
        let (served, configuration) = (self.served(), &self.admission.mutating);
        let mut reinvocation = Reinvocation::default();
        for round in 0..2 {
            reinvocation.round = round;
            if round > 0 {
                // An injected container gets its token and limits too.
                let before = object.as_deref().cloned();
                self.run_plugins(Phase::Mutating, write, object.as_deref_mut(), warnings)?;
                reinvocation.changes += usize::from(object.as_deref() != before.as_ref());
            }
            let mut attempt = Attempt::new(self, &served, write, object.as_deref_mut(), warnings)?;
            attempt.apply_policies(configuration, &mut reinvocation).await?;
            attempt.call_mutating(configuration, &mut reinvocation).await?;
            if reinvocation.changes == 0 {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Checks the final object, which nothing here changes.
    pub async fn admit_validating(
        &self,
        write: Write<'_>,
        mut object: Option<&mut Value>,
        warnings: &mut Vec<String>,
    ) -> Result<(), Status> {
        self.run_plugins(Phase::Validating, write, object.as_deref_mut(), warnings)?;
        if let Some(object) = object.as_deref().filter(|_| write.scope.kind.row.group == GROUP) {
            check_access(self, &write, object)?;
        }
        let configuration = &self.admission.validating;
        if !write.scope.is_seen_by(configuration)? {
            return Ok(());
        }
        let validate = async move {
            let served = self.served();
            let mut attempt = Attempt::new(self, &served, write, object, warnings)?;
            attempt.check_policies(configuration).await?;
            attempt.call_validating(configuration).await
        };
        validate.boxed().await
    }

    fn run_plugins(
        &self,
        phase: Phase,
        Write { scope, operation, old, .. }: Write<'_>,
        object: Option<&mut Value>,
        warnings: &mut Vec<String>,
    ) -> Result<(), Status> {
        let name = match (scope.name, object.as_deref()) {
            ("", Some(object)) => text(object, "metadata.name").to_owned(),
            (name, _) => name.to_owned(),
        };
        let mut request = Request {
            operation,
            resource: &scope.kind.row,
            subresource: scope.subresource,
            namespace: scope.namespace,
            name: &name,
            identity: scope.identity,
            authorizer: &*self.authorizer,
            settings: self.admission_settings(),
            dry_run: scope.options.dry_run,
            object,
            old,
            warnings: Vec::new(),
        };
        Cached::with(self, |lister| self.admission.plugins.run(phase, &mut request, lister))??;
        warnings.append(&mut request.warnings);
        Ok(())
    }
}

impl Kind {
    /// The cached objects of a namespace by name; all objects, if the kind has no namespaces.
    pub fn cached_in(&self, namespace: &str) -> Vec<Arc<Entry>> {
        let prefix = Bytes::from(self.suffix(namespace, ""));
        let objects = self.cache.snapshot(0).objects;
        let inside =
            objects.range(prefix.clone()..).take_while(|(key, _)| key.starts_with(&prefix));
        inside.map(|(_, entry)| entry.clone()).collect()
    }
}
