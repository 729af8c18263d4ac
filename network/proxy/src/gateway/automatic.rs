//! The listeners that get their certificates from [`https`](crate::https).
//!
//! Their hosts are those of their routes, so this step follows the attachment.

use std::sync::Arc;

use base::order::Order;
use kube::Resource;

use super::build::Context;
use super::clients::Clients;
use super::conditions::flaw;
use super::front::Assembly;
use super::grants::Referrer;
use super::hosts::covers;
use super::listeners::Draft;
use super::views::Ref;
use crate::https::local::is_local;
use crate::https::supply::Applicant;

const NOT_YET: &str = "no host of the listener has a certificate: name a Secret in tls.certificateRefs, use a \
    localhost name, or add --acme to the cluster's flags (`coracle cluster set -- --acme EMAIL`) and see the events";

/// Marks a listener that lacks nothing but a certificate.
pub struct Uncertified {
    pub clients: Option<Clients>,
}

/// True if every reference is permitted, and names a Secret that does not exist.
pub fn are_absent(context: &Context<'_, '_>, from: Referrer<'_>, references: &[Ref]) -> bool {
    references.iter().all(|reference| {
        let key = reference.key(from.namespace);
        reference.kind_in("", "Secret") == Some("Secret")
            && context.objects.grants.check(from, ("Secret", &key), &mut Vec::new()).is_ok()
            && context.pass.objects.secrets.get(&key).is_none()
    })
}

pub fn certify(context: &mut Context<'_, '_>, assembly: &mut Assembly<'_>) {
    if assembly.refusal.is_some() {
        return;
    }
    for owner in &mut assembly.owners {
        let reference = owner.object.object_ref(&owner.kind.resource("v1"));
        let applicant = Applicant::new(reference, &owner.object.metadata);
        for draft in owner.listeners.iter_mut().filter(|it| it.rejection().is_none()) {
            certify_listener(context, &applicant, draft);
        }
    }
}

fn certify_listener(
    context: &mut Context<'_, '_>,
    applicant: &Arc<Applicant>,
    draft: &mut Draft<'_>,
) {
    let pass = &mut *context.pass;
    let hosts = hosts(draft);
    let Some(Uncertified { clients }) = draft.uncertified.take() else {
        for host in &hosts {
            pass.supply.claim(applicant, host);
        }
        return;
    };
    let mut automatic = pass.supply.automatic();
    for host in &hosts {
        if let Some(key) = pass.supply.demand(pass.keys, applicant, host) {
            automatic.issued.insert(host.clone(), key);
        }
    }
    // The API wants a listener for any host to fail if the Secret that it names is missing.
    let names_no_secret = draft.spec.tls.certificate_refs.is_empty();
    let has_local_host =
        hosts.iter().any(|host| is_local(host) || host.is_empty() && names_no_secret);
    if !automatic.issued.is_empty() || has_local_host && automatic.local.is_some() {
        let verifier = clients.clone().map(|it| Arc::new(it) as _);
        draft.present(pass.keys.server(Arc::new(automatic), verifier), clients);
    } else if names_no_secret {
        draft.unresolved.get_or_insert_with(|| flaw("InvalidCertificateRef", NOT_YET));
    }
}

/// The hosts and wildcards that a listener shares with its routes, or its own if it has no route.
fn hosts(draft: &Draft<'_>) -> Vec<String> {
    let own = draft.host();
    let of_routes = draft.served.sites.keys().chain(draft.served.streams.keys());
    let mut keys: Vec<&str> =
        of_routes.map(|key| if covers(own, key) { &**key } else { own }).collect();
    if keys.is_empty() {
        keys.push(own);
    }
    keys.order();
    keys.dedup();
    let spell = |key: &str| if key.starts_with('.') { format!("*{key}") } else { key.to_owned() };
    keys.into_iter().map(spell).collect()
}
