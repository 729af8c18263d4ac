//! X.509 templates of the cluster's leaves and authorities.

use super::authorities::AuthorityKind;
use super::settings::Validity;
use crate::leaf::{Leaf, Usage};
use crate::x509::{
    AlternativeNames, AuthorityConstraint, Certificate, ExtendedKeyUsage, KeyAlgorithm, KeyUsage,
    KeyUsages, Subject, Template,
};

pub(super) fn extended_key_usages(usage: Usage) -> Vec<ExtendedKeyUsage> {
    match usage {
        Usage::Server => vec![ExtendedKeyUsage::ServerAuth],
        Usage::Client => vec![ExtendedKeyUsage::ClientAuth],
        Usage::Both => vec![ExtendedKeyUsage::ServerAuth, ExtendedKeyUsage::ClientAuth],
    }
}

/// "Key encipherment" only for RSA: it has no meaning for other keys, though kubeadm always sets it.
pub(super) fn key_usages(algorithm: KeyAlgorithm) -> KeyUsages {
    let encipherment =
        matches!(algorithm, KeyAlgorithm::Rsa(_)).then_some(KeyUsage::KeyEncipherment);
    std::iter::once(KeyUsage::DigitalSignature).chain(encipherment).collect()
}

pub(super) fn subject(leaf: &Leaf) -> Subject {
    let organizations: Vec<&str> = leaf.organization.as_deref().into_iter().collect();
    Subject::new(&leaf.common_name, &organizations)
}

pub(super) fn alternative_names(leaf: &Leaf) -> AlternativeNames {
    AlternativeNames {
        hosts: leaf.dns_names.clone(),
        addresses: leaf.ip_addresses.clone(),
        ..AlternativeNames::default()
    }
}

pub(crate) fn of_leaf(leaf: &Leaf, algorithm: KeyAlgorithm, validity: Validity) -> Template {
    Template {
        alternative_names: alternative_names(leaf),
        key_usages: key_usages(algorithm),
        extended_key_usages: extended_key_usages(leaf.usage),
        ..Template::new(subject(leaf), validity.not_before, validity.not_after)
    }
}

/// The contents of `certificate` with another key algorithm and validity.
pub(super) fn of_certificate(
    certificate: &Certificate,
    algorithm: KeyAlgorithm,
    validity: Validity,
) -> Template {
    Template {
        alternative_names: certificate.alternative_names().clone(),
        key_usages: key_usages(algorithm),
        extended_key_usages: certificate.extended_key_usages().to_vec(),
        ..Template::new(certificate.subject().clone(), validity.not_before, validity.not_after)
    }
}

pub(crate) fn of_authority(common_name: &str, validity: Validity) -> Template {
    let usages = [KeyUsage::DigitalSignature, KeyUsage::CertSign, KeyUsage::CrlSign];
    Template {
        key_usages: usages.into_iter().collect(),
        authority: Some(AuthorityConstraint::default()),
        ..Template::new(Subject::new(common_name, &[]), validity.not_before, validity.not_after)
    }
}

/// True if `certificate` has the form that [`of_authority`] gives to one of a cluster's authorities.
pub(crate) fn is_own_authority(certificate: &Certificate) -> bool {
    // Key usage, basic constraints and the key's identifier.
    const EXTENSIONS: usize = 3;
    let validity =
        Validity { not_before: certificate.not_before(), not_after: certificate.not_after() };
    let has_form = |kind: AuthorityKind| {
        let own = of_authority(kind.common_name(), validity);
        *certificate.subject() == own.subject && certificate.key_usages() == own.key_usages
    };
    AuthorityKind::ALL.into_iter().any(has_form)
        && certificate.issuer() == certificate.subject()
        && certificate.extensions().len() == EXTENSIONS
        && certificate.path_len().is_none()
}
