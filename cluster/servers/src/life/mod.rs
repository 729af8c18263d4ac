//! The steps that `up` takes for a server, in their order.

mod displaced;
mod identity;
mod joining;
mod opening;
mod serving;

use std::cell::{Cell, OnceCell};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::ensure;
use async_trait::async_trait;
use base::version::Minor;
use kubelet_lite::RuntimeKind;
use local::exit::Usage;
use run::traces::PodNetwork;
use run::up::cluster_store::ClusterStore;
use run::up::control_plane::ControlPlane;
use run::up::copy_ports::CopyPorts;
use run::up::directory::DataDir;
use run::up::listeners::Listeners;
use run::up::nodes::Nodes;
use run::up::pki::{Pki, PkiConfig};
use run::up::role::Role;
use run::up::rollover::AskServers;
use run::up::tls::Tls;
use run_process::host::signals::Signals;
use run_process::supervisor::{Stage, Supervisor};
use settings::cluster::Settings;
use settings::server::ServerFlags;
use store::Embedded;

pub use self::identity::name;
use super::token::AGENT_FILE;
use crate::duties::Duties;
use crate::given_tokens::check_strength;
use crate::protocol::Applicant;
use crate::roster::Roster;
use crate::state::State;
use crate::token::{SERVER_FILE, Token, WITNESS_FILE};
use crate::{join, member, pins, vip};

/// Time for the proxies of all nodes to stop sending pods here, before the port closes.
const DRAIN_DELAY: Duration = Duration::from_millis(500);

pub struct Server<'a> {
    flags: ServerFlags,
    options: &'a Settings,
    data_dir: &'a DataDir,
    /// As it was before this start.
    state: State,
    /// `None` for a new server without `--token`.
    token: Option<Token>,
    agent_token: Option<Token>,
    vip_interface: Option<u32>,
    /// For a copy beside its original, the port of that one's API.
    original_port: Option<u16>,
    member: OnceCell<Arc<Embedded>>,
    /// The peer URL of a member that joins in this start.
    joins_at: OnceCell<String>,
    has_started: Cell<bool>,
    /// The roster's answer, once the member is displaced.
    is_listed: OnceCell<bool>,
    duties: Duties,
    /// Tasks that draw clients and work to this server.
    presence: Stage,
    /// The store's listeners, which last longest.
    store_listeners: Stage,
}

impl<'a> Server<'a> {
    /// Checks the flags against the data directory.
    pub fn new(
        flags: ServerFlags,
        options: &'a Settings,
        data_dir: &'a DataDir,
        supervisor: &Supervisor,
    ) -> anyhow::Result<Self> {
        let state = State::read(data_dir.path())?;
        let token = identity::token(&flags, &state, data_dir)?;
        let agent_token = crate::given_tokens::agent_token(&flags)?;
        // A cluster has to run to rotate its token.
        let has_run = data_dir.path().join(SERVER_FILE).exists();
        let allows_short = crate::given_tokens::allows_short(&flags, options);
        check_strength("--token", token.as_ref(), allows_short || has_run)?;
        check_strength("--agent-token", agent_token.as_ref(), allows_short)?;
        let vip_interface =
            flags.vip.map(|address| vip::interface(address, options.node_address())).transpose()?;
        let copy = CopyPorts::read(options, data_dir.path());
        let (member, duties) = Default::default();
        let (presence, store_listeners) = (supervisor.stage(), supervisor.stage());
        Ok(Self {
            flags,
            options,
            data_dir,
            state,
            token,
            agent_token,
            vip_interface,
            original_port: copy.eldest_spared().map(|original| original.port),
            member,
            joins_at: OnceCell::new(),
            has_started: Cell::new(false),
            is_listed: OnceCell::new(),
            duties,
            presence,
            store_listeners,
        })
    }

    fn name(&self) -> &str {
        &self.options.host.name
    }

    fn contacts(&self) -> Vec<String> {
        self.flags.server.iter().chain(&self.state.others).cloned().collect()
    }

    /// Gets the cluster's keys, before certificates are issued with them.
    pub async fn fetch_keys(&self) -> anyhow::Result<()> {
        let (contacts, pki) = (self.contacts(), self.data_dir.pki());
        if contacts.is_empty() {
            return Ok(());
        }
        if !pki.join("ca.crt").exists() {
            let missing = || {
                Usage(
                    "--server needs --token or --token-file: the file server-token of a server"
                        .to_owned(),
                )
            };
            let token = self.token.as_ref().ok_or_else(missing)?;
            join::retry(&contacts, async |server| join::fetch_keys(server, token, &pki).await)
                .await?;
        } else if let Some(token) = &self.token
            && self.flags.token.is_given()
            && self.state.name.is_empty()
            && (self.state.has_no_vote || !Embedded::exists_in(&self.data_dir.store()))
        {
            // The keys may be of an attempt before a rotation, and this server would honour the old token.
            join::retry(&contacts, async |server| join::discover(server, token).await).await?;
        }
        ensure!(
            !self.options.encrypt_secrets || pki.join("encryption.yaml").exists(),
            "--encrypt-secrets, which --hardened includes, would create a key that the other servers lack; give all of them one --encryption-provider-config"
        );
        Ok(())
    }

    fn applicant(&self, port: u16, peer_url: Option<String>) -> Applicant {
        let (etcd, access) = (&self.options.etcd, &self.options.api.access);
        let given = |is_given: bool| is_given.then(|| "given".to_owned());
        let flags = [
            ("--etcd-servers", given(etcd.is_external())),
            ("--etcd-prefix", Some(etcd.etcd_prefix.clone())),
            ("--encryption-provider-config", given(access.encryption_provider_config.is_some())),
            ("--service-cluster-ip-range", Some(self.options.service_ranges.get().to_string())),
            ("--vip", self.flags.vip.map(|vip| vip.to_string())),
            ("--local-path-class", given(self.options.local_path_class)),
        ];
        // A server without containers cannot have this. --load-balancer-on-all-addresses may differ, since an upgrade
        // gives it only to the servers that read k3s's settings.
        let balancer =
            [("--load-balancer-on-nodes", given(self.options.services.load_balancer_on_nodes))];
        let balancer = balancer.into_iter().filter(|_| !self.options.is_simulated());
        let flags = flags.into_iter().chain(balancer);
        let version = self.options.api.version.kubernetes_version.unwrap_or(Minor::NEWEST);
        Applicant {
            name: self.name().to_owned(),
            address: SocketAddr::new(self.options.node_address(), port),
            peer_url,
            // A unit file keeps the flag, and the name may be in use again.
            replaces: self.flags.replace.clone().filter(|_| self.state.name.is_empty()),
            version: self.state.name.is_empty().then(|| version.to_string()),
            flags: flags
                .map(|(flag, value)| (flag.to_owned(), value.unwrap_or("not given".into())))
                .collect(),
            is_hardened: Some(self.options.preset.hardened),
        }
    }

    /// Writes the files that make the directory a server's. Returns the server token.
    fn remember(&self, peer_url: String) -> anyhow::Result<Token> {
        if State::read(self.data_dir.path())?.has_no_vote {
            // Name and address are kept with the vote, so that a failed join can be repeated with others.
            self.joins_at.get_or_init(|| peer_url);
        } else {
            State::update(self.data_dir.path(), |state| {
                (state.name, state.peer_url) = (self.name().to_owned(), peer_url)
            })?;
        }
        let token = self.token.clone().unwrap_or_else(Token::random);
        self.write_token(SERVER_FILE, &token)?;
        self.write_token(WITNESS_FILE, &token.for_witness())?;
        Ok(token)
    }

    fn write_token(&self, file: &str, token: &Token) -> anyhow::Result<()> {
        token.write(&self.data_dir.path().join(file), &pins::authorities(self.data_dir.path())?)
    }
}

#[async_trait(?Send)]
impl Role for Server<'_> {
    async fn open(
        &self,
        pki: PkiConfig,
        listeners: &mut Listeners,
        signals: &mut Signals,
    ) -> anyhow::Result<(Pki, ClusterStore)> {
        // The port stays closed until this server has a quorum.
        listeners.apiserver = None;
        self.check_flags()?;
        signals.or_stop(self.fetch_keys()).await?;
        if let Some(server) = self.flags.k3s.directory.at("server") {
            crate::k3s_authorities::take(&server, &self.data_dir.pki())?;
        }
        let pki = Pki::start(pki).await?;
        let store = signals
            .or_stop(self.open_store(listeners.port, listeners.etcd.take(), &pki.tls))
            .await?;
        Ok((pki, store))
    }

    async fn serve(
        &self,
        options: &Settings,
        cluster: &ControlPlane,
        nodes: &Nodes,
        tls: &Tls,
        _: &Stage,
    ) -> anyhow::Result<()> {
        self.enter_roster(options, cluster, nodes, tls).await
    }

    /// An external store goes on taking a removed server's writes, so its kubelet has registered again.
    async fn node_stopped(&self, cluster: &ControlPlane) {
        if !self.is_removed() || !self.options.etcd.is_external() {
            return;
        }
        let (admin, path, options) =
            (cluster.admin(), format!("/api/v1/nodes/{}", self.name()), serde_json::json!({}));
        let deletion = kubelet_lite::rest::delete(&admin, &path, &options);
        match tokio::time::timeout(std::time::Duration::from_secs(5), deletion).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) if kubelet_lite::rest::code(&error) == Some(404) => {}
            _ => tracing::warn!("the Node {} may be left; delete it with kubectl", self.name()),
        }
    }

    async fn keeps_pods(&self) -> bool {
        self.ask_roster(displaced::REMOVAL_TIMEOUT).await;
        !self.is_removed()
    }

    async fn node_options(&self, cluster: &ControlPlane) -> anyhow::Result<Settings> {
        let mut options = self.options.clone();
        options.host.dns_replicas = Some(self.duties.dns_replicas.subscribe());
        let records = Roster(cluster.store.shared()).list().await?;
        let other = records.iter().find(|record| record.name != self.name());
        let Some(known) = other.or(records.first().filter(|_| self.state.has_joined)) else {
            if options.runtime != RuntimeKind::None
                && !run::traces::has_pod_network(&self.data_dir.runtime())
            {
                let ranges = options.parts.controllers.pod_ranges();
                options.host.ranges =
                    run::kubelet::inherited_ranges(&cluster.admin(), self.name(), ranges).await;
            }
            return Ok(options);
        };
        let range = known.cluster_cidr;
        self.check_pod_ranges(known)?;
        options.parts.controllers.cluster_cidr = Some(range);
        if known.vip != self.flags.vip {
            tracing::warn!(
                "server {} has another --vip; the address is only reliable if all have it",
                known.name
            );
        }
        cluster.cluster_cidr.send_replace(Some(range));
        if options.runtime != RuntimeKind::None {
            let kept = PodNetwork::read(&self.data_dir.runtime())?.map(|kept| kept.pod_cidr);
            options.host.ranges = Some(
                run::kubelet::ranges(
                    &cluster.admin(),
                    self.name(),
                    &options.parts.kubelet.cloud().first_spec(&options.parts.marks.taints(1)),
                    kept,
                )
                .await,
            );
        }
        Ok(options)
    }

    fn ask_peers(&self) -> Option<run::up::health::AskPeers> {
        Some(crate::health::ask_peers)
    }

    fn ask_servers(&self) -> Option<AskServers> {
        Some(crate::keys::ask_servers)
    }

    async fn ready(&self) -> anyhow::Result<()> {
        self.ask_for_vote().await
    }

    /// Names the tokens' files, because standard output often is a log.
    fn invitation(&self, cluster: &ControlPlane) -> Option<String> {
        if run_process::host::rootless::is_entered() {
            return Some("\n`coracle down` stops this server and its pods.\n".to_owned());
        }
        let address = SocketAddr::new(self.flags.vip.unwrap_or(cluster.node_address), cluster.port);
        let vip = self.flags.vip.map(|vip| format!(" --vip {vip}")).unwrap_or_default();
        let hardened = if self.options.preset.hardened { " --hardened" } else { "" };
        let stop = if run_process::host::signals::is_in_background() {
            ""
        } else {
            "Ctrl-C stops this server; its pods keep running.\n"
        };
        Some(format!(
            "\nOther hosts join with a copy of a token file in {}:\n  \
             coracle server --server https://{address} --token-file {SERVER_FILE}{vip}{hardened}\n  \
             coracle agent --server https://{address} --token-file {AGENT_FILE}{hardened}\n\
             {stop}",
            self.data_dir.path().display()
        ))
    }

    /// Returns when the server's record is deleted.
    async fn removed(&self) {
        self.duties.removed.cancelled().await;
    }

    /// Sends clients to the other servers, while this one still answers.
    async fn withdraw(&self) {
        let others = self.duties.others.borrow().clone();
        if let Some(store) = self.member.get() {
            member::hand_over(store, &others).await;
        }
        self.presence.stop().await;
        if !others.is_empty() {
            tokio::time::sleep(DRAIN_DELAY).await;
        }
    }

    async fn close(&self) {
        self.presence.stop().await;
        if let Some(store) = self.member.get() {
            store.shutdown().await;
        }
        self.store_listeners.stop().await;
    }
}
