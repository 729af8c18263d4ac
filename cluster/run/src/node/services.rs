//! The parts of a node that lead to its pods: the proxy of Services, network policies and load balancers.

use std::path::Path;

use kube::Client;
use proxy::config::ConfigMap;
use proxy::{Embedding, Notices, policy};
use run_data_plane::{Dns, Legacy, Plan, User};
use run_process::inside;
use run_process::supervisor::Stage;
use settings::cluster::kept_ranges::SERVICE_CIDR;
use settings::node::proxy_arguments::ProxyArguments;
use tokio_util::sync::CancellationToken;

use crate::node::service_proxy::ProxyPorts;
use crate::traces::PodNetwork;

#[derive(Clone)]
pub struct Ways {
    pub notices: Notices,
    pub embedding: Embedding,
    pub arguments: ProxyArguments,
    /// Cancelled once the proxy has read its ConfigMap, which shows that the control plane is Coracle's.
    pub opened: CancellationToken,
}

impl Ways {
    pub fn start_proxy(&self, stage: &Stage, client: Client, ports: ProxyPorts) {
        stage.part("proxy", (self.clone(), client, ports), |(ways, client, ports), stop| {
            ways.serve(client, ports, stop)
        });
    }

    pub fn start_policies(&self, stage: &Stage, client: Client) {
        if self.arguments.no_network_policies {
            stage.job("policy-removal", self.embedding.clone(), async |embedding, _| {
                policy::lift(&embedding).await
            });
            return;
        }
        stage.part("network-policy", (self.clone(), client), |(ways, client), stop| {
            policy::run(client, ways.notices, ways.embedding, stop)
        });
    }

    /// Does nothing under a control plane that does not let a node read the ConfigMap, as a stock one.
    async fn serve(self, client: Client, ports: ProxyPorts, stop: CancellationToken) -> Option<()> {
        let Self { notices, embedding, arguments, opened } = self;
        let config_map =
            stop.run_until_cancelled(ConfigMap::open(&client, notices.clone(), &stop)).await?;
        opened.cancel();
        let cluster = stop.run_until_cancelled(embedding.with_service_ranges(&client)).await?;
        add_route(&cluster, &client, &arguments).await;
        let (config, overriding) = arguments.over(config_map.subscribe());
        let pages = proxy::Pages::default();
        let serving = ports.serve(pages.clone(), config.clone(), stop.clone());
        let options = proxy::Options { client, notices, config, embedding: Some(cluster) };
        tokio::join!(
            proxy::run_with_pages(options, pages, stop.clone()),
            stop.run_until_cancelled(config_map.follow()),
            serving,
            stop.run_until_cancelled(overriding)
        )
        .1
    }
}

/// Services, policies and the data plane of a node that has joined. Like its pods, they outlive the process.
/// `dns` is the node's server, if its pods use the cluster's DNS. `api` replaces the endpoints of the API's Service.
pub async fn start_on_joined_node(
    stage: &Stage,
    client: Client,
    node: &str,
    runtime_dir: &Path,
    ports: ProxyPorts,
    arguments: ProxyArguments,
    (dns, api): (Option<Dns>, Option<std::net::SocketAddr>),
) {
    let Some(embedding) = embedding(runtime_dir) else { return };
    let embedding = Embedding { api, ..embedding };
    let notices = Notices::start(client.clone(), node, stage.token());
    let ways = Ways { notices, embedding, arguments, opened: CancellationToken::new() };
    let plan = Plan {
        node_name: node.to_owned(),
        embedding: ways.embedding.clone(),
        clients: [User::Dns, User::Events, User::Node].map(|user| (user, client.clone())).into(),
        board: ports.board.clone(),
        is_due: Some(ways.opened.clone()),
        dns,
        edge: None,
        // A further node is on no network with clients.
        announces: inside::shared().is_none(),
    };
    plan.start(stage, &Legacy::find(runtime_dir).await);
    ways.start_policies(stage, client.clone());
    ways.start_proxy(stage, client, ports);
}

/// The policies of a joined node whose Services are another proxy's. To be awaited before the kubelet starts.
pub async fn start_policies_alone(
    stage: &Stage,
    client: Client,
    node: &str,
    runtime_dir: &Path,
    arguments: ProxyArguments,
) {
    close_pods(client.clone(), runtime_dir, &arguments).await;
    let Some(embedding) = embedding(runtime_dir) else { return };
    let notices = Notices::start(client.clone(), node, stage.token());
    Ways { notices, embedding, arguments, opened: CancellationToken::new() }
        .start_policies(stage, client);
}

/// Keeps pods that start before their network policies closed. To be awaited before the kubelet starts.
pub async fn close_pods(client: Client, runtime_dir: &Path, arguments: &ProxyArguments) {
    if !arguments.no_network_policies
        && let Some(embedding) = embedding(runtime_dir)
    {
        policy::close_ahead(client, &embedding).await;
    }
}

/// A copy adds none, because the host's connections to cluster IPs are meant for its original.
pub async fn add_route(cluster: &Embedding, client: &Client, arguments: &ProxyArguments) {
    if arguments.is_copy() {
        return;
    }
    if let Err(error) = cluster.add_route(client).await {
        tracing::warn!(%error, "this host does not reach cluster IPs");
    }
}

pub fn embedding(runtime_dir: &Path) -> Option<Embedding> {
    let network = PodNetwork::read(runtime_dir).ok()??;
    Some(Embedding {
        names: network.names(),
        pod_range: network.pod_cidr,
        ipv6_pod_range: network.ipv6.map(|ranges| ranges.node),
        directory: runtime_dir.to_owned(),
        cluster_ranges: network.ranges().iter().collect(),
        service_range: SERVICE_CIDR,
        ipv6_service_range: None,
        api: inside::shared().map(inside::Shared::api),
        gate: policy::Gate::closed(),
        dns: Default::default(),
    })
}
