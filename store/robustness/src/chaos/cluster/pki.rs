//! Certificates of a run: one authority for peers and clients.
//!
//! Rotation follows the steps of an operator, so that old and new certificates are both accepted in
//! between: [`Pki::trust_next`], [`Pki::issue_next`], [`Pki::drop_previous`], each followed by a
//! wait until the members have reloaded their files.

use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard};

use store::remote::Tls;

use super::ClusterError;
use crate::chaos::disk::io_error;
use crate::chaos::network::{Network, Node};

/// All certificates, and the files of members.
pub struct Pki {
    directory: PathBuf,
    inner: Mutex<Inner>,
}

struct Inner {
    current: certs::Authority,
    next: Option<certs::Authority>,
    /// Number of authorities created so far.
    made: u32,
    client: Tls,
}

impl Pki {
    pub fn create(directory: &Path, members: usize) -> Result<Self, ClusterError> {
        std::fs::create_dir_all(directory).map_err(io_error("create directory", directory))?;
        let current = certs::Authority::generate("chaos authority 1")?;
        let client = client(&current, current.certificate_pem().to_owned())?;
        let inner = Inner { current, next: None, made: 1, client };
        let pki = Self { directory: directory.to_owned(), inner: Mutex::new(inner) };
        pki.write_trust(pki.lock().client.authorities.as_str())?;
        pki.issue(&pki.lock().current, members)?;
        Ok(pki)
    }

    /// Current TLS configuration of clients.
    pub fn client(&self) -> Tls {
        self.lock().client.clone()
    }

    pub fn trust(&self) -> PathBuf {
        self.directory.join("authorities.crt")
    }

    pub fn certificate(&self, slot: usize) -> PathBuf {
        self.directory.join(format!("member{slot}.crt"))
    }

    pub fn key(&self, slot: usize) -> PathBuf {
        self.directory.join(format!("member{slot}.key"))
    }

    /// Creates the next authority and adds it to the trusted ones. Returns the TLS configuration of
    /// a client of the next authority, to test who trusts it.
    pub fn trust_next(&self) -> Result<Tls, ClusterError> {
        let mut inner = self.lock();
        inner.made += 1;
        let next = certs::Authority::generate(&format!("chaos authority {}", inner.made))?;
        let both = format!("{}{}", inner.current.certificate_pem(), next.certificate_pem());
        self.write_trust(&both)?;
        let newcomer = client(&next, both.clone())?;
        inner.client.authorities = both;
        inner.next = Some(next);
        Ok(newcomer)
    }

    /// Issues new certificates from the next authority. Returns the TLS configuration of a client
    /// that trusts only this one, to test who presents them.
    pub fn issue_next(&self, members: usize) -> Result<Tls, ClusterError> {
        let mut inner = self.lock();
        let Some(next) = &inner.next else { return Ok(inner.client.clone()) };
        self.issue(next, members)?;
        let strict = client(next, next.certificate_pem().to_owned())?;
        inner.client = Tls { authorities: inner.client.authorities.clone(), ..strict.clone() };
        Ok(strict)
    }

    /// Removes the former authority from the trusted ones. Returns the TLS configuration of one of
    /// its clients, to test who still trusts it.
    pub fn drop_previous(&self) -> Result<Tls, ClusterError> {
        let mut inner = self.lock();
        let authorities = inner.client.authorities.clone();
        let former = client(&inner.current, authorities)?;
        if let Some(next) = inner.next.take() {
            self.write_trust(next.certificate_pem())?;
            next.certificate_pem().clone_into(&mut inner.client.authorities);
            inner.current = next;
        }
        Ok(former)
    }

    fn write_trust(&self, authorities: &str) -> Result<(), ClusterError> {
        Ok(certs::write_public(&self.trust(), authorities.as_bytes())?)
    }

    fn issue(&self, authority: &certs::Authority, members: usize) -> Result<(), ClusterError> {
        for slot in 0..members {
            let leaf = certs::Leaf {
                common_name: format!("member{slot}"),
                organization: None,
                usage: certs::Usage::Both,
                dns_names: Vec::new(),
                ip_addresses: vec![IpAddr::V4(Network::address(Node::Member(slot)))],
            };
            let pair = authority.issue(&leaf)?;
            certs::write_private(&self.key(slot), pair.key.as_bytes())?;
            certs::write_public(&self.certificate(slot), pair.certificate.as_bytes())?;
        }
        Ok(())
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.inner.lock().expect("no code panics while it holds the certificates")
    }
}

fn client(authority: &certs::Authority, authorities: String) -> Result<Tls, ClusterError> {
    let pair = authority.issue(&certs::Leaf::client("client", None))?;
    Ok(Tls { authorities, identity: Some((pair.certificate, pair.key)) })
}
