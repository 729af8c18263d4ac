//! The ways to the pods of a node with containers: Services, network policies, load balancers, Ingress.

use std::net::{IpAddr, SocketAddr};
use std::path::Path;

use anyhow::Context;
use kubelet_lite::RuntimeKind;
use network::node_netns;
use objects::Identity;
use proxy::config::ConfigMap;
use proxy::{Embedding, Notices, ingress, load_balancer};
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

use super::control_plane::{ControlPlane, Group, SERVICE_CIDR};
use super::service_ranges::RangeOption;
use super::tls::Tls;
use super::{Options, PodNetwork, host_name};
use crate::exit::Usage;
use crate::rootless;

/// The user of all that kube-proxy's role does not allow.
const CONTROLLER: &str = "system:coracle:network";

#[derive(Clone, Debug, clap::Args)]
pub struct ServiceOptions {
    /// Leave Services to another proxy, such as a stock kube-proxy
    #[arg(long)]
    no_proxy: bool,
    /// Free addresses of this host's network for LoadBalancer Services: CIDRs or FIRST-LAST, IPv4 or IPv6,
    /// separated by commas
    #[arg(long, value_name = "RANGES")]
    load_balancer_pool: Option<load_balancer::Pool>,
    /// Serve Ingress objects
    #[arg(long)]
    pub ingress: bool,
    /// Port of Ingresses for HTTP
    #[arg(long, value_name = "P", default_value = "80", requires = "ingress")]
    ingress_http_port: std::num::NonZeroU16,
    /// Port of Ingresses for HTTPS
    #[arg(long, value_name = "P", default_value = "443", requires = "ingress")]
    ingress_https_port: std::num::NonZeroU16,
}

pub struct Services {
    options: ServiceOptions,
    ranges: RangeOption,
    bind_address: IpAddr,
    ingress: Option<ingress::Listeners>,
    embedding: Option<Embedding>,
    tasks: Group,
}

impl Services {
    /// Checks the flags and takes the ports, before anything has started.
    pub async fn bind(all: &Options) -> anyhow::Result<Self> {
        check(all).map_err(|text| Usage(text.to_owned()))?;
        let (options, bind_address) = (all.services.clone(), all.bind_address);
        let bind = async |port: u16, flag: &str| {
            let listener = TcpListener::bind((bind_address, port)).await;
            listener.with_context(|| format!("cannot listen on port {port} (choose with {flag})"))
        };
        let ingress = match options.ingress {
            false => None,
            true => Some(ingress::Listeners {
                http: bind(options.ingress_http_port.get(), "--ingress-http-port").await?,
                https: bind(options.ingress_https_port.get(), "--ingress-https-port").await?,
                address: all.host.vip.unwrap_or_else(|| all.node_address()),
            }),
        };
        Ok(Self {
            options,
            ranges: all.service_ranges.clone(),
            bind_address,
            ingress,
            embedding: None,
            tasks: Group::default(),
        })
    }

    /// Notes the pod network of a node with containers, and routes the service range to it.
    pub async fn attach(&mut self, runtime_dir: &Path, cluster: &ControlPlane, tls: &Tls) {
        let Some(mut embedding) = embedding(runtime_dir) else { return };
        (embedding.service_range, embedding.ipv6_service_range) =
            (self.ranges.v4(), self.ranges.get().v6());
        if !self.options.no_proxy {
            add_route(&embedding).await;
        }
        let is_on_bridge = cluster.node_address.is_loopback() || node_netns::is_separate();
        if is_on_bridge && !self.options.no_proxy {
            let api = SocketAddr::from((network::ipam::gateway(embedding.pod_range), cluster.port));
            embedding.api = Some(api);
            // Otherwise a listener covers the bridge already.
            if self.bind_address.is_loopback() && !node_netns::is_separate() {
                match TcpListener::bind(api).await {
                    Ok(listener) => cluster.serve_on(listener, tls),
                    Err(error) => tracing::warn!(%error, "pods cannot reach the API at {api}"),
                }
            }
        }
        self.embedding = Some(embedding);
    }

    /// Called once the cluster is ready, which does not wait for any of this.
    pub fn start(&mut self, cluster: &ControlPlane) {
        let (listeners, pool) = (self.ingress.take(), self.options.load_balancer_pool.take());
        let Some(embedding) = self.embedding.clone() else {
            if listeners.is_some() || pool.is_some() {
                tracing::warn!("simulated pods get neither Ingresses nor load balancers");
            }
            return;
        };
        let [client, controller] = [proxy::USER, CONTROLLER]
            .map(|user| (cluster.connector)(Identity::new(user, &["system:authenticated"])));
        let tasks = &self.tasks;
        let notices = Notices::start(client.clone(), &host_name(), tasks.token());
        if !self.options.no_proxy {
            tasks.spawn(serve(client, notices.clone(), embedding.clone(), tasks.token()));
            let controller = controller.clone();
            tasks.spawn(async move { ConfigMap::create(&controller).await });
        }
        if let Some(pool) = pool {
            if let Some(pods) = embedding.cluster_ranges.iter().find(|pods| pool.overlaps(**pods)) {
                tracing::error!("--load-balancer-pool is unused: pods have {pods}");
            } else {
                let (node, bridge) =
                    ((cluster.connector)(Identity::node(&host_name())), embedding.names.bridge());
                tasks.spawn(load_balancer::allocate(
                    controller.clone(),
                    notices.clone(),
                    pool,
                    tasks.token(),
                ));
                tasks.spawn(load_balancer::announce(node, notices.clone(), bridge, tasks.token()));
            }
        }
        if let Some(listeners) = listeners {
            tasks.spawn(ingress::run(
                controller.clone(),
                notices.clone(),
                listeners,
                embedding.gate.clone(),
                tasks.token(),
            ));
        }
        let admin = (cluster.connector)(Identity::new("system:apiserver", &["system:masters"]));
        tasks.spawn(proxy::policy::run(controller, Some(admin), notices, embedding, tasks.token()));
    }

    /// Leaves the rules in place, for pods that go on running.
    pub async fn detach(self) {
        self.tasks.stop().await;
    }

    /// Before the node stops: the bridge tells which rules are this cluster's.
    pub async fn stop(self) {
        self.tasks.stop().await;
        if let Some(embedding) = self.embedding
            && let Err(error) = proxy::remove_leftovers(&embedding.names).await
        {
            tracing::error!(%error, "rules of Services stay on this host");
        }
    }
}

fn check(all: &Options) -> Result<(), &'static str> {
    let ServiceOptions { ingress, load_balancer_pool: ref pool, .. } = all.services;
    let is_simulated =
        all.nodes > 1 || matches!(all.runtime, RuntimeKind::Hollow | RuntimeKind::None);
    if is_simulated && (ingress || pool.is_some()) {
        return Err("--ingress and --load-balancer-pool need --runtime containers");
    }
    match pool {
        Some(pool) if all.service_ranges.get().iter().any(|range| pool.overlaps(range)) => {
            Err("--load-balancer-pool overlaps the range of cluster IPs: choose another")
        }
        Some(_) if rootless::is_entered() => {
            Err("--load-balancer-pool needs root; node ports and --ingress work without")
        }
        Some(_) | None => Ok(()),
    }
}

/// Services and policies on a node that has joined. Like its pods, the rules outlive the process.
pub fn start_on_joined_node(tasks: &Group, client: kube::Client, node: &str, runtime_dir: &Path) {
    let Some(embedding) = embedding(runtime_dir) else { return };
    let notices = Notices::start(client.clone(), node, tasks.token());
    let (bridge, stop) = (embedding.names.bridge(), tasks.token());
    tasks.spawn(load_balancer::announce(client.clone(), notices.clone(), bridge, stop.clone()));
    tasks.spawn(proxy::policy::run(
        client.clone(),
        None,
        notices.clone(),
        embedding.clone(),
        stop.clone(),
    ));
    tasks.spawn(serve(client, notices, embedding, stop));
}

/// Does nothing under a control plane that does not let a node read the ConfigMap, as a stock one.
async fn serve(
    client: kube::Client,
    notices: Notices,
    cluster: Embedding,
    stop: CancellationToken,
) {
    let opened = stop.run_until_cancelled(ConfigMap::open(&client, notices.clone(), &stop)).await;
    let Some(config_map) = opened else { return };
    let Some(cluster) = stop.run_until_cancelled(cluster.with_service_ranges(&client)).await else {
        return;
    };
    add_route(&cluster).await;
    let config = config_map.subscribe();
    let options = proxy::Options { client, notices, config, embedding: Some(cluster) };
    tokio::join!(proxy::run(options, stop.clone()), stop.run_until_cancelled(config_map.follow()));
}

async fn add_route(cluster: &Embedding) {
    if let Err(error) = cluster.add_route().await {
        tracing::warn!(%error, "this host does not reach cluster IPs");
    }
}

fn embedding(runtime_dir: &Path) -> Option<Embedding> {
    let network = PodNetwork::read(runtime_dir).ok()??;
    Some(Embedding {
        names: network.names(),
        pod_range: network.pod_cidr,
        ipv6_pod_range: network.ipv6.map(|ranges| ranges.node),
        directory: runtime_dir.to_owned(),
        cluster_ranges: network.ranges().iter().collect(),
        service_range: SERVICE_CIDR,
        ipv6_service_range: None,
        api: None,
        gate: proxy::policy::Gate::closed(),
    })
}
