//! TLS configuration of a member, from files that are reloaded when they change, or from self-signed
//! certificates.

use std::path::Path;
use std::sync::Arc;

use base::order::Order;
use certs::{
    Authorities, ClientConfigFiles, LiveServer, PairFiles, Revocations, ServerFiles, Trust,
};
use futures::future::join_all;
use settings::tls::ALPN;
use store::server::Security as Demand;
use store::{ClientTls, Embedded, InitialMember};
use store_flags::security::{Identity, Security, Side};
use store_flags::urls::Url;

use super::peer_address::PeerAddresses;

/// TLS of the listeners and of connections to other members.
pub struct MemberTls {
    clients: Option<LiveServer>,
    peers: Option<LiveServer>,
    calls: Option<Arc<ClientConfigFiles>>,
    /// Revocation lists, which also end existing connections.
    revocations: Vec<Arc<Revocations>>,
    /// Check of peers' addresses, unless turned off.
    addresses: Option<Arc<PeerAddresses>>,
}

impl MemberTls {
    /// Self-signed certificates get the host names of `client_urls` and `peer_urls`.
    pub fn open(
        security: &Security,
        data_dir: &Path,
        client_urls: &[Url],
        peer_urls: &[Url],
    ) -> Result<Self, certs::Error> {
        let made = |urls: &[Url], name: &str| {
            let directory = data_dir.join("fixtures").join(name);
            let mut hosts: Vec<String> =
                urls.iter().filter_map(Url::host).map(str::to_owned).collect();
            hosts.extend(["localhost".to_owned(), "127.0.0.1".to_owned()]);
            hosts.order();
            hosts.dedup();
            hosts.retain(|host| !host.is_empty());
            certs::self_signed(&directory, &hosts, security.self_signed_years)
        };
        let pair = |side: &Side, urls: &[Url], name: &str| match &side.identity {
            Identity::None => Ok(None),
            Identity::Files(files) => Ok(Some(files.clone())),
            Identity::SelfSigned => made(urls, name).map(Some),
        };
        let mut revocations = Vec::new();
        let mut serve = |side: &Side, pair: Option<PairFiles>, purpose| {
            let Some(pair) = pair else { return Ok::<_, certs::Error>(None) };
            let (clients, protocol) = (side.clients.clone(), security.protocol.clone());
            let lists = clients.as_ref().and_then(|clients| clients.revoked.clone());
            let files = ServerFiles::open(purpose, pair, clients, protocol, &ALPN)?;
            let lists = lists.map(Revocations::open).transpose()?;
            revocations.extend(lists.clone());
            Ok(Some(LiveServer::new(files, lists)))
        };
        let client_pair = pair(&security.clients, client_urls, "client")?;
        let peer_pair = pair(&security.peers, peer_urls, "peer")?;
        let calls = calls(security, peer_pair.clone())?;
        Ok(Self {
            clients: serve(&security.clients, client_pair, "the client listeners")?,
            peers: serve(&security.peers, peer_pair, "the peer listeners")?,
            calls,
            revocations,
            addresses: security.verify_peer_addresses.then(Arc::default),
        })
    }

    /// Passes the members of `--initial-cluster` to the check of peers' addresses.
    pub fn set_initial_members(&self, members: &[InitialMember]) {
        if let Some(addresses) = &self.addresses {
            addresses.set_initial_members(members);
        }
    }

    /// Passes the open store to the check of peers' addresses.
    pub fn set_store(&self, store: &Arc<Embedded>) {
        if let Some(addresses) = &self.addresses {
            addresses.set_store(store);
        }
    }

    /// Follows the revocation lists.
    pub async fn follow(&self) {
        join_all(self.revocations.iter().map(|lists| lists.follow())).await;
    }

    /// TLS of a client or metrics listener at `url`.
    pub fn for_clients(&self, url: &Url) -> Demand {
        demand(self.clients.as_ref(), url)
    }

    /// TLS of a peer listener at `url`.
    pub fn for_peers(&self, url: &Url) -> Demand {
        match (demand(self.peers.as_ref(), url), &self.addresses) {
            (Demand::Tls(tls), Some(addresses)) => {
                Demand::Checked(tls, PeerAddresses::check(addresses))
            }
            (demand, _) => demand,
        }
    }

    /// TLS of connections to other members.
    pub fn for_calls(&self) -> Option<ClientTls> {
        self.calls.clone().map(ClientTls::from)
    }
}

/// As in etcd, an http URL is served without TLS even if there is a certificate.
fn demand(live: Option<&LiveServer>, url: &Url) -> Demand {
    match live {
        Some(live) if url.scheme.is_secure() => Demand::Tls(live.clone()),
        _ => Demand::Plain,
    }
}

/// Without a CA file the system's authorities are trusted. Self-signed members trust any certificate, as in
/// etcd: that encrypts but does not authenticate.
fn calls(
    security: &Security,
    own: Option<PairFiles>,
) -> Result<Option<Arc<ClientConfigFiles>>, certs::Error> {
    let side = &security.peers;
    let trust = match (&side.identity, &side.authorities) {
        (_, Some(path)) => Trust::Authorities(Authorities::All(path.clone())),
        (Identity::SelfSigned, None) => Trust::Anyone,
        (Identity::Files(_), None) => Trust::System,
        (Identity::None, None) => return Ok(None),
    };
    let pair = side.client_identity.clone().or(own);
    let protocol = security.protocol.clone();
    ClientConfigFiles::open("calls to other members", pair, trust, protocol).map(Some)
}
