//! A server's start, first half: its member of the store, or the connection to an external etcd.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, bail};
use certs::x509::Certificate;
use run::up::cluster_store::{ClusterStore, member_config};
use run::up::control_plane::serve_etcd;
use run::up::listeners::EtcdListeners;
use run::up::tls::{Tls, peer_client};
use store::{Config, Embedded, KeyRange, OpenError, RangeRequest, Store};
use tokio::net::TcpListener;

use super::Server;
use crate::protocol::Applicant;
use crate::roster::{Record, Roster};
use crate::{join, member, rebuild, witness};

/// Time in which a server without a leader wins at the witness, starts again and calls the other.
const TAKEOVER_TIME: Duration = Duration::from_secs(10);

impl Server<'_> {
    /// Returns once the store answers. `port` is the API's; `listeners` are `None` with an external etcd.
    pub async fn open_store(
        &self,
        port: u16,
        listeners: Option<EtcdListeners>,
        tls: &Tls,
    ) -> anyhow::Result<ClusterStore> {
        let Some(listeners) = listeners else { return self.open_external(port).await };
        let url = |listener: &TcpListener| {
            let port = listener.local_addr()?.port();
            anyhow::Ok(format!("https://{}", SocketAddr::new(self.options.node_address(), port)))
        };
        let peer_url = url(&listeners.peer)?;
        let mut config = member_config(
            self.options,
            self.data_dir,
            Some(url(&listeners.client)?),
            Some(peer_url.clone()),
        );
        config.cluster.peer_tls = Some(peer_client(&self.data_dir.pki())?);
        let own = self.applicant(port, Some(peer_url.clone()));
        let has_store = Embedded::exists_in(&self.data_dir.store());
        let member = self.open_member(config, &own).await?;
        let member = self.member.get_or_init(|| member);
        let token = self.remember(peer_url)?;
        let wait = if has_store { self.time_for_a_leaders_call(member) } else { Duration::ZERO };
        let store = ClusterStore::Member(member.clone());
        tokio::select! {
            () = serve_etcd(&self.store_listeners, listeners, member, tls, wait) => {}
            failure = store.failed() => return Err(failure),
        }
        if let Some(address) = self.flags.witness.clone() {
            let data_dir = self.data_dir.path().to_owned();
            let takeover = witness::Takeover {
                name: self.name().to_owned(),
                address,
                token: token.for_witness(),
                store: member.clone(),
                data_dir,
            };
            self.presence.job("takeover", takeover, witness::Takeover::run);
        }
        tokio::select! {
            biased;
            failure = store.failed() => Err(failure),
            reached = self.reach_quorum(member) => reached.map(|()| store.clone()),
        }
    }

    /// The time for which a server only listens. An only voter may be a copy from before the others joined, and
    /// nothing but their leader's call tells it.
    fn time_for_a_leaders_call(&self, member: &Embedded) -> Duration {
        // The winner at a witness starts again in the middle of a failover.
        let has_won = !self.state.outvoted.is_empty() && !self.state.others.is_empty();
        if !member.is_only_voter() || has_won {
            return Duration::ZERO;
        }
        // If this server was their leader, they have to elect another first.
        let election = 2 * Duration::from_millis(self.options.timers.election_timeout);
        if self.flags.witness.is_some() { election + TAKEOVER_TIME } else { election }
    }

    /// Opens the member, or a new one in place of a damaged one that the others can do without.
    async fn open_member(&self, config: Config, own: &Applicant) -> anyhow::Result<Arc<Embedded>> {
        let contacts = self.contacts();
        let others = &self.state.others;
        let damage = match member::open(config.clone(), self.data_dir, own, &contacts).await {
            Err(error) if rebuild::is_damage(&error) && !others.is_empty() => error,
            opened => return opened,
        };
        let damage = damage.downcast::<OpenError>()?.without_advice();
        if others.len() == 1 && self.flags.witness.is_none() {
            bail!(
                "{damage}; the other server has no quorum to rebuild this one (see `coracle server recover --help`)"
            );
        }
        tracing::warn!("rebuilding this server's store from the other servers: {damage}");
        let given_up = rebuild::give_up_member(self.data_dir, own, &contacts).await;
        given_up.with_context(|| format!("{} is damaged", self.data_dir.store().display()))?;
        member::open(config, self.data_dir, own, &contacts).await
    }

    /// True if the cluster in the store publishes this server's authority, which somebody has copied then.
    async fn has_authority_of(&self, store: &dyn Store) -> anyhow::Result<bool> {
        let range = KeyRange::single("/registry/configmaps/kube-system/kube-root-ca.crt");
        let found = store.range(RangeRequest { range, ..Default::default() }).await?.kvs.pop();
        let stored = found.map(|kv| kv.value.read()).transpose()?.unwrap_or_default();
        let map = serde_json::from_slice::<serde_json::Value>(&stored).unwrap_or_default();
        let published =
            Certificate::all_from_pem(map["data"]["ca.crt"].as_str().unwrap_or_default());
        let own =
            Certificate::all_from_pem(&base::textfile::read(&self.data_dir.pki().join("ca.crt"))?)?;
        Ok(published.is_ok_and(|published| published.iter().any(|one| own.contains(one))))
    }

    async fn open_external(&self, port: u16) -> anyhow::Result<ClusterStore> {
        let store = self.options.etcd.connect().await?;
        if self.state.name.is_empty() {
            let others = Roster(store.clone()).list().await?;
            match (!others.is_empty(), &self.flags.server) {
                (false, None) => {}
                (true, None) if self.has_authority_of(&*store).await? => {
                    let contacts = Vec::from_iter(others.iter().map(Record::url));
                    let (own, admin) = (self.applicant(port, None), self.data_dir.kubeconfig());
                    join::retry(&contacts, async |server| {
                        join::require_token_key(server, &admin, &self.data_dir.pki()).await?;
                        join::apply(server, &admin, &own).await
                    })
                    .await?;
                }
                (true, None) => bail!(
                    "the etcd of --etcd-servers has a cluster already: join it with --server, --token and another --data-dir, copy its CAs and sa.key before the first start, or choose another --etcd-prefix"
                ),
                (false, Some(server)) => {
                    bail!("--etcd-servers and --etcd-prefix are not those of {server}")
                }
                (true, Some(_)) => {
                    let (own, admin) = (self.applicant(port, None), self.data_dir.kubeconfig());
                    join::retry(&self.contacts(), async |server| {
                        join::apply(server, &admin, &own).await
                    })
                    .await?;
                }
            }
        }
        self.remember(String::new())?;
        Ok(ClusterStore::External(store))
    }
}
