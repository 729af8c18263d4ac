//! References into other namespaces, and the ReferenceGrants that allow them.

use client::{Cache, ObjectKey};
use proxy_http::download::Cutoff;
use proxy_http::refusal::WITHDRAWN;
use tokio::sync::watch;

use super::GROUP;
use super::caches::Kind;
use super::conditions::{Flaw, flaw};
use super::views::{Grant, Ref};

/// A reference to an object of the core group.
#[derive(Clone, Debug)]
pub struct Need {
    from: (Kind, Box<str>),
    to: (&'static str, ObjectKey),
}

#[derive(Clone, Default)]
pub struct Grants(pub Cache<Grant>);

/// An object that has references.
#[derive(Clone, Copy)]
pub struct Referrer<'a> {
    pub kind: Kind,
    pub namespace: &'a str,
}

impl Grants {
    fn allow(&self, Need { from, to }: &Need) -> bool {
        let is = |it: &Ref, group: &str, kind: &str| {
            it.group.as_deref().unwrap_or_default() == group && it.kind.as_deref() == Some(kind)
        };
        self.0.list_namespace(&to.1.namespace).iter().any(|grant| {
            let is_from =
                |it: &Ref| is(it, GROUP, from.0.name()) && it.namespace.as_ref() == Some(&from.1);
            let is_to =
                |it: &Ref| is(it, "", to.0) && (it.name.is_empty() || *it.name == *to.1.name);
            grant.spec.from.iter().any(is_from) && grant.spec.to.iter().any(is_to)
        })
    }

    /// True if the subject's namespace lets another controller's policy attach to it.
    pub fn admit(&self, policy: &http_ports::Policy, subject: &http_ports::Subject<'_>) -> bool {
        let is_from = |reference: &Ref| {
            reference.kind.as_deref() == Some(policy.kind.as_str())
                && reference.namespace.as_deref() == Some(policy.namespace.as_str())
        };
        let is_to = |reference: &Ref| {
            reference.kind.as_deref() == Some(subject.kind)
                && (reference.name.is_empty() || *reference.name == *subject.name)
        };
        self.0
            .list_namespace(subject.namespace)
            .iter()
            .any(|grant| grant.spec.from.iter().any(is_from) && grant.spec.to.iter().any(is_to))
    }

    /// Adds to `needs` what the reference depends on. It says nothing of whether the object exists.
    pub fn check(
        &self,
        Referrer { kind: from, namespace }: Referrer<'_>,
        (kind, key): (&'static str, &ObjectKey),
        needs: &mut Vec<Need>,
    ) -> Result<(), Flaw> {
        if *key.namespace == *namespace {
            return Ok(());
        }
        let need = Need { from: (from, namespace.into()), to: (kind, key.clone()) };
        if !self.allow(&need) {
            let message = format!(
                "{kind} {key} is in another namespace; create a ReferenceGrant there, from the kind {} in {namespace}",
                from.name()
            );
            return Err(flaw("RefNotPermitted", message));
        }
        needs.push(need);
        Ok(())
    }
}

/// Completes as soon as one of the needs has lost its grant.
pub fn withdrawal(grants: &watch::Receiver<Grants>, needs: Vec<Need>) -> Option<Cutoff> {
    (!needs.is_empty()).then(|| -> Cutoff {
        let mut grants = grants.clone();
        Box::pin(async move {
            // Without a sender nobody would tell, so that counts as a withdrawal too.
            let _ = grants.wait_for(|all| !needs.iter().all(|need| all.allow(need))).await;
            WITHDRAWN
        })
    })
}
