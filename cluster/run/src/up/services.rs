//! The ways to the pods of a node with containers: Services, network policies, load balancers, Ingress.

use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use local::exit::Usage;
use network::egress::OwnPort;
use network::{Protocol, node_netns, reach};
use objects::Identity;
use proxy::config::ConfigMap;
use proxy::{Embedding, Notices, load_balancer, unserved};
use run_admin::manifests::client_of;
use run_data_plane::{Dns, Legacy, Plan, User};
use run_process::endpoint::Address;
use run_process::host::rootless;
use run_process::leading::{Work, under_lease};
use run_process::supervisor::Stage;
use settings::cluster::Settings;
use settings::cluster::kept_ranges::RangeOption;
use settings::cluster::services::ServiceOptions;
use settings::k3s_host::K3sServer;
use tokio_util::sync::CancellationToken;

use super::control_plane::ControlPlane;
use super::copy_ports::{CopyPorts, NODE_PORT_ADDRESS, PUBLISHED_ONLY};
use super::ingress_ports::IngressPorts;
use super::tls::Tls;
use crate::node::ports::Exposure;
use crate::node::service_proxy::ProxyPorts;
use crate::node::services::{Ways, add_route, embedding};

/// The user of all that kube-proxy's role does not allow.
const CONTROLLER: &str = User::Ingress.name();
const PORTS_USER: &str = "system:coracle:http-ports";
const NO_BALANCER_ON_NODES: &str = "--load-balancer-on-nodes has no effect in this copy, whose node has the address \
    of its original; give it other addresses with --load-balancer-pool";
const RETRY_PAUSE: std::time::Duration = std::time::Duration::from_secs(10);

pub struct Services {
    options: ServiceOptions,
    ranges: RangeOption,
    bind_address: IpAddr,
    ingress: Option<IngressPorts>,
    /// Without root, the ways of a closed cluster's pods to those ports.
    relayed_ports: Vec<OwnPort>,
    acme: Option<proxy::https::acme::Settings>,
    /// With `--load-balancer-on-nodes`, the ports that no Service gets.
    reserved: Option<load_balancer::Reserved>,
    runtime_dir: PathBuf,
    /// The data plane of an earlier process, until [`Self::start`].
    legacy: Legacy,
    embedding: Option<Embedding>,
    /// False for an API alone, where tests of controllers expect no events but their own.
    has_nodes: bool,
    is_server: bool,
    /// True if k3s's Traefik may take the ports of Ingresses.
    is_replaceable: bool,
    /// The flags that keep it from doing so.
    own_flags: Vec<String>,
    /// True for a copy that has its node ports at its bridge alone.
    confines_node_ports: bool,
    /// The note of a copy, if it turns out to run containers.
    copy_note: Option<String>,
    pub(super) tasks: Stage,
    /// Remarks about default ports that were replaced.
    pub notes: Vec<String>,
}

impl Services {
    /// Checks the flags and takes the ports, before anything has started.
    pub async fn bind(
        all: &Settings,
        copy: &CopyPorts,
        runtime_dir: &Path,
        tasks: Stage,
    ) -> anyhow::Result<Self> {
        all.check_services()?;
        check_privileges(all)?;
        let mut options = all.services.clone();
        let bind_address = all.bind_address();
        let mut legacy = Legacy::find(runtime_dir).await;
        let mut ingress = match options.has_edge() {
            false => None,
            true => Some(IngressPorts::bind(all, copy, runtime_dir, &mut legacy).await?),
        };
        let mut notes: Vec<String> =
            ingress.iter_mut().flat_map(|ports| ports.notes.drain(..)).collect();
        if options.load_balancer_on_all_addresses && !options.load_balancer_on_nodes {
            notes.push(
                "--load-balancer-on-all-addresses has no effect without --load-balancer-on-nodes"
                    .to_owned(),
            );
        }
        // Without root, external addresses exist only in the network of the pods.
        if copy.is_beside_original() && !rootless::is_entered() {
            let own = options.load_balancer_pool.clone().unwrap_or_default();
            options.proxy.external_addresses = Some(own);
        }
        // A file of k3s turns this on without naming it.
        if copy.is_beside_original() && std::mem::take(&mut options.load_balancer_on_nodes) {
            notes.push(NO_BALANCER_ON_NODES.to_owned());
        }
        let mut acme = options.acme.load()?;
        if copy.is_beside_original() && acme.take().is_some() {
            notes.push(super::https::NO_ACME_IN_COPY.to_owned());
        }
        let of_ingress = ingress
            .iter()
            .flat_map(|ports| &ports.numbers)
            .map(|port| (port.bound, load_balancer::INGRESS));
        let of_store =
            [all.client_port, all.peer_port].into_iter().flatten().map(|port| (port, "the store"));
        Ok(Self {
            confines_node_ports: copy.confines_node_ports(all),
            copy_note: copy.workload_note(),
            reserved: options.load_balancer_on_nodes.then(|| of_ingress.chain(of_store).collect()),
            options,
            ranges: all.service_ranges.clone(),
            bind_address,
            ingress,
            relayed_ports: Vec::new(),
            acme,
            runtime_dir: runtime_dir.to_owned(),
            legacy,
            embedding: None,
            has_nodes: all.runtime != kubelet_lite::RuntimeKind::None,
            is_replaceable: all.record.values.part::<K3sServer>()?.is_used(),
            own_flags: all.flags_of_proxy(),
            is_server: all.host.is_server,
            tasks,
            notes,
        })
    }

    /// The addresses of Ingresses, Gateways and a copy's node ports. Known until [`Self::start`].
    pub fn addresses(&self) -> Vec<Address> {
        let bridge = self.options.proxy.node_port_range;
        let bridge = bridge.map(|range| {
            if node_netns::is_separate() {
                Address::new(NODE_PORT_ADDRESS, PUBLISHED_ONLY)
            } else {
                Address::new(NODE_PORT_ADDRESS, range.addr())
            }
        });
        self.ingress.iter().flat_map(|ports| ports.addresses.clone()).chain(bridge).collect()
    }

    /// Notes the pod network of a node with containers, and routes the service range to it.
    pub async fn attach(&mut self, runtime_dir: &Path, cluster: &ControlPlane, tls: &Tls) {
        self.notes.extend(self.copy_note.take());
        let Some(mut embedding) = embedding(runtime_dir) else { return };
        (embedding.service_range, embedding.ipv6_service_range) =
            (self.ranges.v4(), self.ranges.get().v6());
        if !self.options.no_proxy {
            let client = (cluster.connector)(Identity::new(proxy::USER, &["system:authenticated"]));
            add_route(&embedding, &client, &self.options.proxy).await;
        }
        if self.confines_node_ports {
            let bridge = IpAddr::from(network::ipam::gateway(embedding.pod_range));
            self.options.proxy.node_port_range = Some(bridge.into());
            self.notes.push(format!(
                "this copy has its node ports and host ports only at {bridge}; --publish leads ports of the machine there"
            ));
        }
        let bridge = SocketAddr::from((network::ipam::gateway(embedding.pod_range), cluster.port));
        let is_on_loopback = self.bind_address.is_loopback();
        let is_on_bridge =
            is_on_loopback || cluster.node_address.is_loopback() || node_netns::is_separate();
        embedding.api =
            (is_on_bridge && !self.options.no_proxy).then_some(bridge).or(embedding.api);
        // Otherwise a listener covers the bridge already.
        if is_on_loopback {
            match reach::open_to_pods(SocketAddr::new(self.bind_address, cluster.port)) {
                Ok(access) => {
                    access.listeners.into_iter().for_each(|own| cluster.serve_on(own, tls));
                    self.relayed_ports.extend(access.relayed);
                }
                Err(error) => tracing::warn!(%error, "pods cannot reach the API at {bridge}"),
            }
        }
        // With root, the data plane opens its own sockets for the pods.
        for port in self.ingress.iter().flat_map(|ports| &ports.numbers) {
            let socket = SocketAddr::new(self.bind_address, port.bound);
            self.relayed_ports.extend(OwnPort::open(Protocol::Tcp, socket));
        }
        self.embedding = Some(embedding);
    }

    /// Called once the cluster is ready, which does not wait for any of this.
    pub async fn start(&mut self, cluster: &ControlPlane, exposure: &Exposure, dns: Option<Dns>) {
        let legacy = std::mem::take(&mut self.legacy);
        let (listeners, pool) = (self.ingress.take(), self.options.load_balancer_pool.take());
        let [client, controller] = [proxy::USER, CONTROLLER]
            .map(|user| (cluster.connector)(Identity::new(user, &["system:authenticated"])));
        let Some(embedding) = self.embedding.clone() else {
            run_data_plane::end(&self.runtime_dir).await;
            if self.has_nodes {
                let notices = Notices::start(client, &cluster.name, self.tasks.token());
                self.tasks.job("unserved", (controller, notices), |(client, notices), stop| {
                    unserved::report_ingresses(client, notices, stop)
                });
            }
            return;
        };
        let tasks = &self.tasks;
        let notices = Notices::start(client.clone(), &cluster.name, tasks.token());
        let arguments = self.options.proxy.clone();
        let ways = Ways {
            notices: notices.clone(),
            embedding: embedding.clone(),
            arguments,
            opened: Default::default(),
        };
        // The machine's process gives out the addresses then, and the nodes announce them.
        let has_machine_pool =
            run_process::inside::is_inside() && pool.is_none() && self.reserved.is_none();
        let add_ons = unserved::AddOns {
            has_ingress: self.options.ingress,
            has_pool: has_machine_pool || pool.is_some() || self.reserved.is_some(),
        };
        let with = (controller.clone(), notices.clone());
        tasks.job("unserved", with, move |(client, notices), stop| {
            unserved::report(client, notices, add_ons, stop)
        });
        if let Some(mut reserved) = self.reserved.take() {
            reserved.push((cluster.port, "the API"));
            let reach = if self.options.load_balancer_on_all_addresses {
                load_balancer::Reach::AllAddresses
            } else {
                load_balancer::Reach::Listed
            };
            let (client, notices) = (controller.clone(), notices.clone());
            let mut work: Work = Arc::new(move |stop| {
                Box::pin(load_balancer::allocate_on_nodes(
                    client.clone(),
                    notices.clone(),
                    reserved.clone(),
                    reach,
                    stop,
                ))
            });
            // Servers may differ in their own ports, and would undo each other's writes.
            if self.is_server {
                let admin = client_of(&cluster.connector);
                work = under_lease(
                    "coracle-load-balancer",
                    admin,
                    &cluster.name,
                    cluster.store.is_only_server(),
                    work,
                );
            }
            tasks.part("load-balancer", work, |work, stop| work(stop));
        } else if pool.is_none() {
            tasks.job("load-balancer", controller.clone(), load_balancer::release_nodes);
        }
        let mut announces = has_machine_pool;
        if let Some(pool) = pool {
            if let Some(pods) = embedding.cluster_ranges.iter().find(|pods| pool.overlaps(**pods)) {
                tracing::error!("--load-balancer-pool is unused: pods have {pods}");
            } else if self.options.proxy.is_copy()
                && !load_balancer::release_foreign(&controller, &pool).await
            {
                tracing::error!(
                    "--load-balancer-pool is unused until the next start: Services still have the original's addresses"
                );
            } else {
                let with = (controller.clone(), notices.clone(), pool);
                tasks.part("load-balancer", with, |(client, notices, pool), stop| {
                    load_balancer::allocate(client, notices, pool, stop)
                });
                announces = true;
            }
        }
        let edge = listeners.map(|mut ports| {
            if self.options.ingress_standby {
                // Its visitors come through the usual ports of another address, which redirects have to name.
                ports.numbers.iter_mut().for_each(|port| port.bound = port.usual);
            }
            let config = proxy::edge::Config {
                has_ingresses: self.options.ingress,
                has_gateways: self.options.gateway,
                gateway_classes: self.options.gateway_class.clone(),
                node: cluster.name.clone(),
                address: ports.address,
                server_address: cluster.address.get(),
                bridge_address: network::ipam::gateway(embedding.pod_range),
                ports: ports.numbers,
                has_pool: announces,
                is_standby: self.options.ingress_standby,
                status_addresses: self.options.ingress_status_address.clone(),
                intake: self.options.intake.config(&self.runtime_dir),
                own_flags: self.own_flags.clone(),
                has_balancer_on_nodes: self.options.load_balancer_on_nodes,
            };
            super::ingress_metrics::start(tasks, exposure, &cluster.board, &config);
            (config, tokio::sync::watch::Sender::new(ports.sockets))
        });
        if let Some((config, _)) = &edge {
            super::https::start(tasks, cluster, config, self.acme.take());
        }
        if self.is_replaceable {
            let server = proxy::ports::Server {
                node: cluster.name.clone(),
                proxy: edge.as_ref().map(|(config, _)| config.clone()),
            };
            let admin = (cluster.connector)(Identity::new(
                PORTS_USER,
                &["system:masters", "system:authenticated"],
            ));
            tasks.part("ingress-ports", (admin, server), |(client, server), stop| {
                proxy::ports::keep(client, server, stop)
            });
        }
        let replaceable =
            edge.as_ref().filter(|_| self.is_replaceable).map(|(_, sockets)| sockets.clone());
        let plan = Plan {
            node_name: cluster.name.clone(),
            embedding,
            clients: vec![
                (
                    User::Dns,
                    (cluster.connector)(Identity::service_account("kube-system", "coredns")),
                ),
                (User::Events, client.clone()),
            ]
            .into_iter()
            .chain(edge.as_ref().map(|_| (User::Ingress, controller.clone())))
            .chain(
                announces.then(|| (User::Node, (cluster.connector)(Identity::node(&cluster.name)))),
            )
            .collect(),
            board: cluster.board.clone(),
            is_due: None,
            dns,
            edge,
            announces,
        };
        let has_taken_over = plan.start(tasks, &legacy);
        if let Some(sockets) = replaceable {
            super::ingress_release::start(tasks, controller.clone(), sockets);
        }
        if !self.options.ingress {
            let with = (controller.clone(), has_taken_over.clone());
            tasks.job("ingress-errors", with, withdraw_ingress_errors);
        }
        if self.is_server && !self.options.gateway {
            let with = (controller.clone(), cluster.name.clone(), has_taken_over);
            tasks.job("gateway-endpoints", with, withdraw_from_gateways);
        }
        ways.start_policies(tasks, controller.clone());
        if !self.options.no_proxy {
            let ports = ProxyPorts { board: cluster.board.clone(), exposure: exposure.clone() };
            ways.start_proxy(tasks, client, ports);
            tasks.job("proxy", controller, async |client, _| ConfigMap::create(&client).await);
        }
    }

    /// Leaves the rules and the data plane in place, for pods that go on running.
    pub async fn detach(self) {
        self.tasks.stop().await;
    }

    /// Before the node stops: the bridge tells which rules are this cluster's.
    pub async fn stop(self) {
        self.tasks.stop().await;
        run_data_plane::end(&self.runtime_dir).await;
        if let Some(embedding) = self.embedding
            && let Err(error) = proxy::remove_leftovers(&embedding.names).await
        {
            tracing::error!(%error, "rules of Services stay on this host");
        }
    }
}

/// Waits for the former data planes to retire, which would write the endpoints again.
async fn withdraw_from_gateways(
    (client, node, has_taken_over): (kube::Client, String, CancellationToken),
    stop: CancellationToken,
) {
    let withdrawing = async {
        has_taken_over.cancelled().await;
        // No failure of the part, which a store without a quorum would repeat until the process ends.
        while let Err(error) = proxy::edge::withdraw_from_gateways(&client, &node).await {
            tracing::debug!(%error, "cannot remove this server's endpoints of Gateways");
            tokio::time::sleep(RETRY_PAUSE).await;
        }
    };
    stop.run_until_cancelled(withdrawing).await;
}

/// Waits for the former data planes to retire, which would write the errors again.
async fn withdraw_ingress_errors(
    (client, has_taken_over): (kube::Client, CancellationToken),
    stop: CancellationToken,
) {
    let withdrawing = async {
        has_taken_over.cancelled().await;
        unserved::withdraw_errors(client).await;
    };
    stop.run_until_cancelled(withdrawing).await;
}

pub(super) fn check_privileges(all: &Settings) -> Result<(), Usage> {
    let options = &all.services;
    let has_root = rootless::is_root() && !rootless::is_entered();
    // A check before a restart has not entered the namespace in which a user's containers run.
    let is_rootless = rootless::is_entered()
        || (!has_root && all.runtime == kubelet_lite::RuntimeKind::Containers);
    let refuse = |text: &str| Err(Usage(text.to_owned()));
    if options.load_balancer_on_nodes && !has_root && !options.load_balancer_on_all_addresses {
        return refuse("--load-balancer-on-nodes needs root, or --load-balancer-on-all-addresses");
    }
    if options.load_balancer_pool.is_some() && is_rootless {
        return refuse("--load-balancer-pool needs root; node ports and --ingress work without");
    }
    Ok(())
}
