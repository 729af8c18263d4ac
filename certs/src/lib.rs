//! The PKI of a cluster: certificate authorities, the leaves that they sign, and the files that
//! hold them, laid out as kubeadm does.
//!
//! ```text
//! <data-dir>/pki
//! ├── ca.{crt,key}                        signs servers and clients of the API
//! │   ├── apiserver                       server, names and addresses of this host
//! │   ├── apiserver-kubelet-client        client, kubeadm:cluster-admins
//! │   └── kubelet-server                  server, system:nodes
//! ├── front-proxy-ca.{crt,key}
//! │   └── front-proxy-client              client
//! ├── etcd/ca.{crt,key}                   signs servers and clients of the store
//! │   ├── etcd/server, etcd/peer          server and client
//! │   ├── etcd/healthcheck-client         client
//! │   └── apiserver-etcd-client           client
//! └── sa.{key,pub}                        signs service-account tokens
//! ```
//!
//! Keys are ECDSA P-256 by default. An existing authority is never overwritten: unreadable files and keys
//! that do not match are errors that name the file. Leaves are issued again when they are missing, past
//! two thirds of their lifetime, signed by another authority or without a required name. If the
//! authority's key is not here, a certificate request is written instead.

mod authority;
mod chain;
mod clients;
pub mod cluster;
mod error;
mod files;
mod from_files;
#[cfg(test)]
mod from_files_test;
pub mod handshake;
pub mod jwt;
pub mod kubeconfig;
mod leaf;
mod live;
pub mod node;
mod protocol;
pub mod rotation;
mod self_signed;
mod server_verifier;
pub mod system;
mod tls;
mod tokens;
mod watched;
pub mod x509;

pub use authority::Authority;
pub use chain::Roots;
pub use clients::{Allowed, common_name};
pub use cluster::{ClusterPki, HostNames};
pub use error::Error;
pub use files::{Pair, write_private, write_public};
pub use from_files::{Authorities, ClientConfigFiles, ClientFiles, PairFiles, ServerFiles, Trust};
pub use kubeconfig::{Credentials, Embedded, Kubeconfig, kubeconfig};
pub use leaf::{Leaf, Usage};
pub use live::{LiveClient, LiveServer, RevocationFile, Revocations, Revoked};
pub use protocol::{Protocol, TlsVersion};
pub use self_signed::{self_signed, self_signed_at};
pub use tls::{
    ClientAuth, ServerTrust, chain_verifier, client_config, client_config_naming,
    client_config_trusting, roots, server_config,
};
pub use tokens::{LiveTokenKeys, TokenKey, TokenKeys};
pub use x509::AlternativeNames;

#[cfg(test)]
mod build_test {
    /// Fails if the switch in .cargo/config.toml no longer reaches the build of AWS-LC.
    #[test]
    fn a_start_does_not_measure_cpu_jitter() {
        assert!(aws_lc_rs::try_fips_cpu_jitter_entropy().is_err());
    }
}
