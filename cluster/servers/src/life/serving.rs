//! A server's start, second half: its record, the API's port and the virtual address.

use std::net::SocketAddr;

use anyhow::Context;
use client::light::Node;
use kube::api::ListParams;
use run::traces::PodNetwork;
use run::up::control_plane::ControlPlane;
use run::up::nodes::Nodes;
use run::up::space::now_or_later;
use run::up::tls::Tls;
use run_process::leading::{lead, whenever};
use settings::cluster::Settings;
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

use super::Server;
use crate::agent_tokens::{self, AgentToken};
use crate::duties::{label_node, provisioner};
use crate::listener::Listener;
use crate::membership::Membership;
use crate::new_address::follow_address;
use crate::roster::{Record, Roster};
use crate::routes::Routes;
use crate::state::State;
use crate::token::{AGENT_FILE, SERVER_FILE, Token};
use crate::tunnel::Entrance;
use crate::{pins, vip};

impl Server<'_> {
    /// Enters the roster and opens the API's port.
    pub async fn enter_roster(
        &self,
        options: &Settings,
        cluster: &ControlPlane,
        nodes: &Nodes,
        tls: &Tls,
    ) -> anyhow::Result<()> {
        let (roster, peers) = (Roster(cluster.store.shared()), cluster.apiserver.peers());
        let network =
            PodNetwork::read(&self.data_dir.runtime())?.filter(|_| nodes.run_containers());
        // Without a node it takes k3s's class to ask for volumes: a new default class would capture the claims of static ones.
        let volumes = options
            .local_volumes(self.data_dir.path())
            .filter(|own| network.is_some() || !own.has_node && own.serves_local_path);
        let own = self.applicant(cluster.port, None);
        let range =
            options.parts.controllers.pod_ranges().or(network.as_ref().map(PodNetwork::ranges));
        let record = Record {
            name: self.name().to_owned(),
            address: own.address,
            external: options.network.node_external_ip.clone(),
            cluster_cidr: range.unwrap_or(network::cidr::DEFAULT_CLUSTER_CIDR.into()),
            vip: self.flags.vip,
            dns: network.map(|pods| {
                options.dns_endpoint(own.address.ip(), network::ipam::gateway(pods.pod_cidr))
            }),
            has_volumes: volumes.as_ref().is_some_and(|own| own.has_node),
            reports_keys: true,
            reads_bin_pages: true,
            copy: self.copy()?,
        };
        self.create_agent_tokens(cluster, &roster).await?;
        if let Err(error) = crate::k3s_tokens::link(&self.flags.k3s.directory, self.data_dir.path())
        {
            tracing::warn!("the token is not at k3s's place: {error:#}");
        }
        let listed = self.put_record(cluster, &roster, &record).await?;
        let (store, serving) = (self.member.get().cloned(), peers.serving());
        let join_refusal = self.join_refusal(cluster, nodes).await;
        self.listen(
            cluster,
            tls,
            Membership { own, store, roster: roster.clone(), serving, admin: cluster.admin() },
            join_refusal,
        )
        .await?;

        let (tasks, mut serving) = (&self.presence, peers.serving());
        let with =
            (cluster.host.clone(), roster.clone(), record.clone(), self.member.get().cloned());
        tasks.part("address", with, |(host, roster, record, member), stop| {
            stop.run_until_cancelled_owned(follow_address(host, roster, record, member))
        });
        let with = (
            self.duties.clone(),
            record.name.clone(),
            roster,
            peers.serving(),
            self.data_dir.path().to_owned(),
            listed,
        );
        tasks.part("roster", with, |(duties, own, roster, serving, data_dir, listed), stop| {
            stop.run_until_cancelled_owned(async move {
                // A record that is still to be written would pass for a deleted one.
                listed.cancelled().await;
                duties.run(own, roster, serving, data_dir).await;
            })
        });
        tasks.part("token-files", self.data_dir.path().to_owned(), |data_dir, stop| {
            stop.run_until_cancelled_owned(pins::follow(data_dir))
        });
        tasks.part("endpoints", peers, apiserver::Peers::run);
        if let Some(volumes) = volumes {
            let with = (self.duties.provisions.subscribe(), provisioner(cluster, volumes)?);
            tasks.part("local-volumes", with, |(provisions, work), stop| {
                whenever(provisions, |is_due| *is_due, work, stop)
            });
        }
        self.offer_vip(cluster);
        if nodes.names().next().is_some() {
            self.label(cluster, &self.flags.k3s.role_labels()).await?;
        }
        let host = cluster.host.clone();
        let present = || SocketAddr::new(host.borrow().address, cluster.port);
        serving.wait_for(|all| all.contains(&record.address) || all.contains(&present())).await?;
        Ok(())
    }

    /// The place of the copy that this server is, or has joined.
    fn copy(&self) -> anyhow::Result<Option<String>> {
        let path = self.data_dir.path();
        if self.original_port.is_some() {
            return Ok(Some(State::place(path)?));
        }
        Ok(State::read(path)?.joined_copy)
    }

    /// The reason why no host may join a copy beside its original. Strangers can read it, so it names no path.
    async fn join_refusal(&self, cluster: &ControlPlane, nodes: &Nodes) -> Option<String> {
        let port = self.original_port?;
        // A copy that has other servers has passed the check of its Nodes, and now has theirs too.
        let harm = if nodes.run_containers() {
            "its pod network does not extend to other hosts"
        } else if self.state.others.is_empty() && !self.has_no_other_node(cluster).await {
            "a new host could take the original's nodes for its peers"
        } else {
            return None;
        };
        Some(format!(
            "this cluster is a copy beside its original, and {harm}; restart its server with --secure-port={port} to \
             take the original's place, or move the original's directory away and then restart it"
        ))
    }

    async fn has_no_other_node(&self, cluster: &ControlPlane) -> bool {
        let nodes = kube::Api::<Node>::all(cluster.admin());
        let selector = format!("metadata.name!={}", self.name());
        let others = nodes.list(&ListParams::default().fields(&selector)).await;
        others.is_ok_and(|others| others.items.is_empty())
    }

    /// The token is cancelled once the roster has a record of this server, which may be an outdated one.
    async fn put_record(
        &self,
        cluster: &ControlPlane,
        roster: &Roster,
        record: &Record,
    ) -> anyhow::Result<CancellationToken> {
        let listed = CancellationToken::new();
        if self.is_joining() {
            // A join does not wait for space: it fails while it has no vote.
            roster.put(record).await.context("cannot enter the list of servers")?;
            listed.cancel();
            return Ok(listed);
        }
        let with = (roster.clone(), record.clone(), cluster.host.clone(), listed.clone());
        now_or_later(
            &self.presence,
            "record",
            with,
            |(roster, mut record, host, listed)| async move {
                record.address.set_ip(host.borrow().address);
                roster.put(&record).await.context("cannot enter the list of servers")?;
                listed.cancel();
                anyhow::Ok(())
            },
        )
        .await?;
        if !listed.is_cancelled() && roster.list().await?.iter().any(|old| old.name == record.name)
        {
            listed.cancel();
        }
        Ok(listed)
    }

    async fn label(
        &self,
        cluster: &ControlPlane,
        labels: &[(String, String)],
    ) -> anyhow::Result<()> {
        let with =
            (cluster.admin(), cluster.store.clone(), self.name().to_owned(), labels.to_vec());
        now_or_later(&self.presence, "labels", with, |(admin, store, name, labels)| async move {
            // The kubelet cannot register a missing Node meanwhile, so there is nothing to wait for.
            tokio::select! {
                biased;
                () = store.until_read_only() => Err(anyhow::Error::new(store::Error::NoSpace)),
                labeled = label_node(admin, &name, &labels) => labeled,
            }
        })
        .await
    }

    /// Must precede [`Self::put_record`], because the former record tells which release ran here last.
    async fn create_agent_tokens(
        &self,
        cluster: &ControlPlane,
        roster: &Roster,
    ) -> anyhow::Result<()> {
        let is_first_start = self.state.name.is_empty();
        // A restored store without space could not note the release of its former servers.
        let may_be_unrecorded = (is_first_start && cluster.store.is_read_only())
            || agent_tokens::may_lack_fingerprints(roster).await?;
        let own = Token::read(&self.data_dir.path().join(SERVER_FILE))?;
        let mut tokens = vec![AgentToken {
            token: own.for_agents(),
            secret: own.agent_secret()?,
            source: "the file agent-token",
            way_out: "`coracle token rotate` replaces it",
            // No release has had a token that this start has generated.
            may_be_unrecorded: may_be_unrecorded && self.token.is_some(),
        }];
        if let Some(chosen) = &self.agent_token {
            let may_be_returning = is_first_start
                && self.flags.server.is_some()
                && agent_tokens::has_earlier_server_left(roster).await?;
            tokens.push(AgentToken {
                token: chosen.for_agents(),
                secret: chosen.chosen_agent_secret()?,
                source: "--agent-token",
                way_out: "remove the setting, or set a new token from `coracle token generate`",
                may_be_unrecorded: may_be_unrecorded || may_be_returning,
            });
        }
        let authorities = pins::authorities(self.data_dir.path())?;
        let file = (self.data_dir.path().join(AGENT_FILE), own.for_agents(), authorities);
        let with = (cluster.admin(), cluster.store.shared(), tokens, file);
        now_or_later(
            &self.presence,
            "agent-token",
            with,
            |(admin, store, tokens, file)| async move {
                agent_tokens::create_once(tokens, admin, store).await?;
                let (path, token, authorities) = file;
                token.write(&path, &authorities)
            },
        )
        .await
    }

    async fn listen(
        &self,
        cluster: &ControlPlane,
        tls: &Tls,
        membership: Membership,
        join_refusal: Option<String>,
    ) -> anyhow::Result<()> {
        let address = SocketAddr::new(self.options.bind_address(), cluster.port);
        let socket = TcpListener::bind(address)
            .await
            .with_context(|| format!("cannot listen on {address}"))?;
        let (apiserver, data_dir) = (cluster.apiserver.clone(), self.data_dir.path().to_owned());
        let entrance = Entrance { tunnels: apiserver.tunnels(), stop: self.presence.token() };
        let externals = self.duties.externals.subscribe();
        let router = Routes {
            api: apiserver.router(),
            data_dir,
            membership,
            entrance,
            externals,
            join_refusal,
            answers_as_k3s: self.flags.k3s.is_used(),
            agents_without: self.flags.agents_without.clone(),
        }
        .into_router(cluster.controls.clone());
        let listener = Listener {
            address,
            apiserver,
            router,
            tls: tls.apiserver.clone(),
            store: cluster.store.clone(),
        };
        cluster.listeners.vital("apiserver", |stop| listener.run(socket, stop));
        Ok(())
    }

    /// The address follows Raft's leader, which is replaced much sooner than a Lease expires.
    fn offer_vip(&self, cluster: &ControlPlane) {
        let Some((address, interface)) = self.flags.vip.zip(self.vip_interface) else { return };
        let (name, work) = ("coracle-vip", vip::work(address, interface));
        match self.member.get() {
            Some(store) => {
                self.presence.part(name, (store.leadership(), work), |(leadership, work), stop| {
                    whenever(leadership, |now| now.leads, work, stop)
                })
            }
            None => lead(
                &self.presence,
                name,
                cluster.admin(),
                self.name(),
                cluster.store.is_only_server(),
                work,
            ),
        }
    }
}
