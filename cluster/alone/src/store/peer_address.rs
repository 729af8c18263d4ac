//! Verifies that a peer connects from an address named in its certificate.
//!
//! As on etcd's peer port, a certificate with addresses or host names is accepted only from one of them, so
//! that a stolen one is of no use elsewhere. `--peer-skip-client-san-verification` turns the check off.
//!
//! A wildcard cannot be resolved, so names that it covers are tried: those of the members, which need no reverse DNS,
//! and then the address's reverse name, as in etcd. That admits a member that was added while this one was down.
//! Either name must resolve to the address.

use std::ffi::CStr;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use certs::AlternativeNames;
use nix::libc;
use nix::sys::socket::{SockaddrLike, SockaddrStorage};
use store::server::{Checked, PeerCertificates, PeerCheck};
use store::{Embedded, InitialMember};
use store_flags::urls::Url;
use tokio::time::timeout;

/// A name that takes longer to resolve counts as unknown.
const RESOLVE_TIMEOUT: Duration = Duration::from_secs(5);
/// Greatest number of names resolved for one certificate.
const MAX_NAMES: usize = 32;

/// Result of comparing an address with the names of a certificate.
#[derive(Debug, PartialEq, Eq)]
enum Verdict {
    Accepted,
    /// Accepted if one of these hosts has the address.
    Resolve(Vec<String>),
}

/// `members` are the host names of the members' peer URLs.
fn judge(names: &AlternativeNames, address: IpAddr, members: &[String]) -> Verdict {
    if names.hosts.is_empty() && names.addresses.is_empty() {
        return Verdict::Accepted;
    }
    if names.addresses.contains(&address) {
        return Verdict::Accepted;
    }
    let plain = names.hosts.iter().filter(|name| !is_wildcard(name));
    let mut hosts: Vec<String> = Vec::new();
    for host in members.iter().filter(|host| names.covers(host)).chain(plain) {
        if hosts.len() < MAX_NAMES && !hosts.contains(host) {
            hosts.push(host.clone());
        }
    }
    Verdict::Resolve(hosts)
}

fn is_wildcard(name: &str) -> bool {
    name.starts_with('*')
}

async fn resolves_to(host: &str, address: IpAddr) -> bool {
    match timeout(RESOLVE_TIMEOUT, tokio::net::lookup_host((host, 0))).await {
        Ok(Ok(mut found)) => found.any(|found| found.ip().to_canonical() == address),
        _ => false,
    }
}

/// Blocks. Neither the standard library nor nix wraps `getnameinfo`.
fn reverse_name(address: IpAddr) -> Option<String> {
    let socket = SockaddrStorage::from(SocketAddr::new(address, 0));
    let mut name = [0_u8; 256];
    // SAFETY: both pointers are valid for the lengths beside them, and no service is asked for.
    let status = unsafe {
        libc::getnameinfo(
            socket.as_ptr(),
            socket.len(),
            name.as_mut_ptr().cast(),
            name.len() as libc::socklen_t,
            std::ptr::null_mut(),
            0,
            libc::NI_NAMEREQD,
        )
    };
    let name = CStr::from_bytes_until_nul(&name).ok()?.to_str().ok()?;
    (status == 0).then(|| name.to_owned())
}

/// Whoever has an address may choose its reverse name, so that name is resolved again.
async fn has_covered_reverse_name(names: &AlternativeNames, address: IpAddr) -> bool {
    let looking = tokio::task::spawn_blocking(move || reverse_name(address));
    match timeout(RESOLVE_TIMEOUT, looking).await {
        Ok(Ok(Some(host))) => names.covers(&host) && resolves_to(&host, address).await,
        _ => false,
    }
}

/// The check. It knows the members' names from the flags and from the open store.
#[derive(Default)]
pub struct PeerAddresses {
    /// The peer URLs of `--initial-cluster`. A new member's store knows no members until a peer has been let in.
    initial: OnceLock<Vec<String>>,
    store: OnceLock<Weak<Embedded>>,
}

impl PeerAddresses {
    pub fn set_initial_members(&self, members: &[InitialMember]) {
        self.initial
            .get_or_init(|| members.iter().flat_map(|member| member.peer_urls.clone()).collect());
    }

    pub fn set_store(&self, store: &Arc<Embedded>) {
        // A member opens its store once.
        let _ = self.store.set(Arc::downgrade(store));
    }

    pub fn check(this: &Arc<Self>) -> PeerCheck {
        let this = Arc::clone(this);
        PeerCheck(Arc::new(move |certificates, address| {
            let this = Arc::clone(&this);
            Box::pin(async move { this.decide(&certificates, address).await })
        }))
    }

    fn member_hosts(&self) -> Vec<String> {
        let store = self.store.get().and_then(Weak::upgrade);
        let members = store.map(|store| store.logged_members()).unwrap_or_default();
        let initial = self.initial.get().cloned().unwrap_or_default();
        let urls = members.into_iter().flat_map(|member| member.peer_urls).chain(initial);
        urls.filter_map(|url| url.parse::<Url>().ok()?.host().map(str::to_owned)).collect()
    }

    async fn decide(&self, certificates: &PeerCertificates, address: Option<IpAddr>) -> Checked {
        let (Some(certificate), Some(address)) = (certificates.0.first(), address) else {
            return Ok(());
        };
        let names = AlternativeNames::of(certificate);
        let Verdict::Resolve(hosts) = judge(&names, address, &self.member_hosts()) else {
            return Ok(());
        };
        for host in &hosts {
            if resolves_to(host, address).await {
                return Ok(());
            }
        }
        if names.hosts.iter().any(|name| is_wildcard(name))
            && has_covered_reverse_name(&names, address).await
        {
            return Ok(());
        }
        Err(format!("tls: {address} does not match any of {names:?}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(hosts: &[&str], addresses: &[&str]) -> AlternativeNames {
        AlternativeNames {
            hosts: hosts.iter().map(|host| (*host).to_owned()).collect(),
            addresses: addresses.iter().map(|ip| ip.parse().expect("an address")).collect(),
            ..AlternativeNames::default()
        }
    }

    #[test]
    fn a_certificate_is_taken_from_where_it_says() {
        let address = "10.0.0.1".parse().expect("an address");
        let members = ["etcd-0.etcd.svc".to_owned(), "a.b.etcd.svc".to_owned()];
        let resolve = |hosts: &[&str]| {
            Verdict::Resolve(hosts.iter().map(|host| (*host).to_owned()).collect())
        };
        for (names, verdict) in [
            (names(&[], &[]), Verdict::Accepted),
            (names(&["x"], &["10.0.0.1"]), Verdict::Accepted),
            (names(&[], &["10.0.0.2"]), resolve(&[])),
            (names(&["x"], &["10.0.0.2"]), resolve(&["x"])),
            (names(&["*.etcd.svc"], &[]), resolve(&["etcd-0.etcd.svc"])),
            (names(&["*.other.svc"], &[]), resolve(&[])),
        ] {
            assert_eq!(judge(&names, address, &members), verdict, "{names:?}");
        }
    }
}
