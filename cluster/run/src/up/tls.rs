//! TLS of the cluster's listeners and clients, reloaded when the files of its PKI change.

use std::path::Path;
use std::sync::Arc;

use certs::cluster::AuthorityKind;
use certs::rotation::REVOCATION_LISTS;
use certs::{
    Authorities, ClientAuth, ClientConfigFiles, ClientFiles, Error, LiveClient, LiveServer,
    PairFiles, Protocol, RevocationFile, Revocations, ServerFiles, Trust,
};
use settings::tls::ALPN;

pub struct Tls {
    pub apiserver: LiveServer,
    pub kubelet: LiveServer,
    pub etcd_clients: LiveServer,
    pub etcd_peers: LiveServer,
    /// Client configuration of the API server for kubelets.
    pub kubelet_client: LiveClient,
    /// Its certificate for aggregated APIs.
    pub proxy_client: LiveClient,
    revocations: Arc<Revocations>,
}

impl Tls {
    /// Requires a complete PKI. `chosen` is for the API and the kubelet.
    pub fn open(pki: &Path, chosen: &Protocol) -> Result<Self, Error> {
        let lists = RevocationFile::of_cluster(pki.join(REVOCATION_LISTS));
        let revocations = Revocations::open(lists.clone())?;
        let serve = |purpose, pair, kind: AuthorityKind, demand| {
            let clients = ClientFiles {
                authorities: Authorities::Signers(authority(pki, kind)),
                revoked: Some(lists.clone()),
                demand,
                ..ClientFiles::default()
            };
            let is_of_store = matches!(kind, AuthorityKind::Etcd);
            let protocol = if is_of_store { Protocol::default() } else { chosen.clone() };
            let files =
                ServerFiles::open(purpose, files(pki, pair), Some(clients), protocol, &ALPN)?;
            Ok::<_, Error>(LiveServer::new(files, Some(Arc::clone(&revocations))))
        };
        let (kubernetes, etcd) = (AuthorityKind::Kubernetes, AuthorityKind::Etcd);
        let (required, optional) = (ClientAuth::Required, ClientAuth::Optional);
        Ok(Self {
            apiserver: serve("the API", "apiserver", kubernetes, optional)?,
            kubelet: serve("the kubelet", "kubelet-server", kubernetes, optional)?,
            etcd_clients: serve("the store's clients", "etcd/server", etcd, required)?,
            etcd_peers: serve("the store's peers", "etcd/peer", etcd, required)?,
            proxy_client: apiserver::proxy_client(files(pki, "front-proxy-client"))?,
            kubelet_client: ClientConfigFiles::open(
                "calls to kubelets",
                Some(files(pki, "apiserver-kubelet-client")),
                Trust::Authorities(Authorities::Signers(authority(pki, kubernetes))),
                Protocol::default(),
            )?
            .into(),
            revocations,
        })
    }

    /// Follows the revocation lists. Never returns.
    pub async fn follow(&self) {
        self.revocations.follow().await;
    }
}

/// Client configuration of the store for its peers.
pub fn peer_client(pki: &Path) -> Result<LiveClient, Error> {
    let trust = Trust::Authorities(Authorities::Signers(authority(pki, AuthorityKind::Etcd)));
    let pair = Some(files(pki, "etcd/peer"));
    Ok(ClientConfigFiles::open("calls to peers", pair, trust, Protocol::default())?.into())
}

fn authority(pki: &Path, kind: AuthorityKind) -> std::path::PathBuf {
    pki.join(format!("{}.crt", kind.path()))
}

fn files(pki: &Path, name: &str) -> PairFiles {
    PairFiles { certificate: pki.join(format!("{name}.crt")), key: pki.join(format!("{name}.key")) }
}
