//! PKI of one control plane in kubeadm's layout: the table of certificates ([`leaves`]), the check of
//! those on disk ([`Condition`]), and [`ClusterPki::ensure`], which completes the directory.
//!
//! An authority's file may be a [`Bundle`]: an intermediate with its issuers, or two authorities
//! during a rollover. An authority without its key is externally managed: its leaves are used as they
//! are, and certificate requests are written for missing ones.

mod authorities;
mod authority;
mod bundle;
#[cfg(test)]
mod bundle_test;
mod certificate_key;
mod condition;
mod ensure;
#[cfg(test)]
mod ensure_test;
mod expiration;
mod files;
mod host;
mod key_algorithm;
mod kubeconfigs;
mod layout;
mod leaf_files;
pub mod leaves;
#[cfg(test)]
mod leaves_test;
#[cfg(test)]
mod own_authority_test;
mod plan;
mod renew;
#[cfg(test)]
mod renew_test;
mod request;
mod requests;
mod settings;
pub(crate) mod template;

pub use authorities::AuthorityKind;
pub use authority::ClusterAuthority;
pub(crate) use authority::new_authority;
pub use bundle::Bundle;
pub use certificate_key::certificate_key;
pub use condition::{Condition, validity_of_pem};
pub use ensure::ClusterPki;
pub use expiration::{Expiration, Expirations, expirations};
pub(crate) use files::{new_key, parse_key};
pub use host::HostNames;
pub use key_algorithm::key_algorithm;
pub use layout::{Layout, kubeconfig_path};
pub use leaf_files::{examine, issue};
pub use leaves::{LEAVES, LeafSpec, Place};
pub use renew::{Renewal, RenewalOptions, renew, write_renewal_request};
pub use request::{Unsigned, UnsignedList};
pub use requests::write_all_requests;
pub use settings::{Settings, Validity};
