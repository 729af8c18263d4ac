//! Errors for requests that are not signed.

use certs::x509;
use time::OffsetDateTime;

use crate::config::UnknownProfile;

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Refusal {
    #[error(transparent)]
    Profile(#[from] UnknownProfile),
    #[error(
        "the profile {profile:?} forbids CAs, and the request asks to be one: set \
         ca_constraint.is_ca in it, or leave \"ca\" out of the request"
    )]
    Authority { profile: String },
    #[error("the CA may not sign intermediate CAs (path length {path_len})")]
    PathLength { path_len: u32 },
    #[error("{name:?} does not match the name_whitelist of the profile {profile:?}")]
    Whitelist { profile: String, name: String },
    #[error("the profile {profile:?} takes serial numbers from clients, and none was given")]
    SerialMissing { profile: String },
    #[error(
        "the extension {identifier} is not among the allowed_extensions of the profile {profile:?}"
    )]
    Extension { profile: String, identifier: String },
    #[error("the profile {profile:?} has no usages: a certificate for nothing is not signed")]
    NoUsages { profile: String },
    #[error(
        "by the profile {profile:?} the certificate would expire at {not_after}, which is past: \
         see its not_after and expiry"
    )]
    Expired { profile: String, not_after: OffsetDateTime },
    #[error(
        "the CA's certificate expired at {not_after}: renew it (gencert -renewca), \
         because clients refuse what it signs"
    )]
    IssuerExpired { not_after: OffsetDateTime },
    #[error("the CA's certificate is valid from {not_before} on only")]
    IssuerEarly { not_before: OffsetDateTime },
    #[error("the certificate is not a CA's: it says CA:FALSE")]
    NotAnAuthority,
    #[error(transparent)]
    X509(#[from] x509::Error),
}
