//! BackendTLSPolicies: the demands on a Service's certificate.

use std::collections::{BTreeSet, HashMap};

use base::order::CollectOrdered;
use certs::AlternativeNames;
use client::ObjectKey;
use serde_json::json;

use super::build::Context;
use super::caches::Kind;
use super::conditions::{Condition, Flaw, flaw, settle};
use super::grants::Referrer;
use super::termination::Partial;
use super::views::{AncestorStatus, List, Policy, Ref};
use super::{CONTROLLER, GROUP};
use crate::edge::keys::Trust;
use crate::edge::writes::Write;
use crate::objects::namespace;

/// The API's limit.
const MAX_ANCESTORS: usize = 16;

struct Judged {
    /// Clients get an error while any of its references is flawed.
    trust: Option<Trust>,
    refusal: Option<Flaw>,
    unresolved: Option<Flaw>,
}

#[derive(Default)]
pub struct Policies {
    /// In the order of the objects.
    judged: Vec<Judged>,
    /// By Service, and by the name of a port or else the empty text.
    winners: HashMap<(ObjectKey, Box<str>), usize>,
    /// The Gateways that lead to each Service with a policy.
    users: HashMap<ObjectKey, BTreeSet<ObjectKey>>,
}

fn services(policy: &Policy) -> impl Iterator<Item = (ObjectKey, &str)> {
    let all = policy.spec.target_refs.iter().filter(|it| it.kind_in("", "") == Some("Service"));
    all.map(|it| {
        (
            ObjectKey::new(namespace(policy), &it.name),
            it.section_name.as_deref().unwrap_or_default(),
        )
    })
}

impl Policies {
    pub fn read(context: &mut Context<'_, '_>) -> Self {
        let mut all = Self::default();
        for (at, policy) in context.objects.policies.iter().enumerate() {
            let mut judged = judge(context, policy);
            for (key, port) in services(policy) {
                let service = context.pass.objects.sources.services.get(&key);
                if service.is_some_and(|it| {
                    !port.is_empty() && it.spec.ports.iter().all(|own| *own.name != *port)
                }) {
                    let message = format!("Service {key} has no port with the name {port:?}");
                    judged.refusal.get_or_insert(flaw("TargetNotFound", message));
                }
                all.users.entry(key.clone()).or_default();
                if *all.winners.entry((key.clone(), port.into())).or_insert(at) != at {
                    let message =
                        format!("an older policy has the same target in Service {key}; remove one");
                    judged.refusal = Some(flaw("Conflicted", message));
                }
            }
            all.judged.push(judged);
        }
        all
    }

    pub fn note_use(&mut self, gateway: &ObjectKey, service: &ObjectKey) {
        self.users.get_mut(service).into_iter().for_each(|users| _ = users.insert(gateway.clone()));
    }

    /// The demands on this port. `Some(None)` if its policy cannot be met.
    pub fn of(&self, service: &ObjectKey, port: &str) -> Option<Option<&Trust>> {
        self.users.get(service)?;
        let winner = [port, ""]
            .into_iter()
            .find_map(|it| self.winners.get(&(service.clone(), it.into())))?;
        Some(self.judged[*winner].trust.as_ref())
    }

    pub fn writes(&self, context: &Context<'_, '_>) -> Vec<Write> {
        let all = context.objects.policies.iter().zip(&self.judged);
        let write = |(policy, judged): (&std::sync::Arc<Policy>, _)| {
            let ancestors = self.ancestors(policy, judged);
            let patch = || json!({"status": {"ancestors": ancestors}});
            (ancestors != policy.status.ancestors)
                .then(|| context.status(Kind::Policy, &**policy, patch()))
        };
        all.filter_map(write).collect()
    }

    fn ancestors(&self, policy: &Policy, judged: &Judged) -> List<AncestorStatus> {
        let (ours, foreign): (Vec<_>, Vec<_>) =
            policy.status.ancestors.iter().partition(|it| &*it.controller_name == CONTROLLER);
        let note = (!policy.spec.options.is_empty()).then_some("spec.options has no effect");
        let gateways: BTreeSet<_> =
            services(policy).flat_map(|(key, _)| &self.users[&key]).collect_set();
        let entry = |gateway: &ObjectKey| {
            let ancestor_ref = Ref {
                group: Some(GROUP.into()),
                kind: Some(Kind::Gateway.name().into()),
                name: (*gateway.name).into(),
                namespace: Some((*gateway.namespace).into()),
                ..Ref::default()
            };
            let wanted = [
                Condition::unless("Accepted", judged.refusal.as_ref()).noting(note),
                Condition::unless("ResolvedRefs", judged.unresolved.as_ref()),
            ];
            let stored = ours.iter().find(|it| it.ancestor_ref == ancestor_ref);
            let conditions =
                settle(wanted, stored.map_or(&[], |it| &it.conditions), policy.metadata.generation);
            AncestorStatus { ancestor_ref, controller_name: CONTROLLER.into(), conditions }
        };
        let wanted =
            gateways.into_iter().map(entry).take(MAX_ANCESTORS.saturating_sub(foreign.len()));
        super::attachment::merge(&policy.status.ancestors, wanted.collect(), |it| {
            (&it.controller_name, &it.ancestor_ref)
        })
    }
}

fn judge(context: &mut Context<'_, '_>, policy: &Policy) -> Judged {
    let validation = &policy.spec.validation;
    let references = (
        Referrer { kind: Kind::Policy, namespace: namespace(policy) },
        &*validation.ca_certificate_refs,
    );
    let Partial { usable, flaw: unresolved } =
        context.authorities(references, "InvalidKind", &mut Vec::new());
    let refusal = match (validation.well_known.as_deref(), &usable) {
        (None, Some(_)) | (Some("System"), None) if !validation.hostname.is_empty() => None,
        (None, None) => Some(flaw(
            "NoValidCACertificate",
            "validation.caCertificateRefs has no usable authority",
        )),
        _ => {
            let message = "validation needs a hostname, and either caCertificateRefs or wellKnownCACertificates: System";
            Some(flaw("Invalid", message))
        }
    };
    let listed = &validation.subject_alt_names;
    let names = AlternativeNames {
        hosts: listed.iter().filter_map(|it| it.hostname.clone()).collect(),
        uris: listed.iter().filter_map(|it| it.uri.clone()).collect(),
        ..AlternativeNames::default()
    };
    let trust = Trust { authorities: usable, host: (*validation.hostname).into(), names };
    Judged {
        trust: (refusal.is_none() && unresolved.is_none()).then_some(trust),
        refusal,
        unresolved,
    }
}
