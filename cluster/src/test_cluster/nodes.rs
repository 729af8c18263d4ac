//! The hollow nodes of a test cluster, and the TLS between them and the API server.

use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::sync::Arc;

use base::clock::Clock;
use certs::{Authority, ClientAuth, Leaf, LiveClient, LiveServer, Usage};
use client::Connector;
use client::light::Node;
use kube::Api;
use kubelet_lite::hollow::Hollow;
use kubelet_lite::{Kubelet, KubeletConfig, KubeletServer};
use tokio::net::TcpListener;
use tokio::sync::Mutex;

use super::Setup;
use crate::supervisor::{Stage, Supervisor};

/// Both ends of the API server's calls to kubelets. Their authority is thrown away, so nobody else gets in.
pub struct KubeletTls {
    pub server: LiveServer,
    pub client: LiveClient,
}

impl KubeletTls {
    pub fn generate() -> anyhow::Result<Self> {
        let authority = Authority::generate("kubelets")?;
        let pair = authority.issue(&Leaf {
            usage: Usage::Both,
            ip_addresses: vec![Ipv4Addr::LOCALHOST.into()],
            ..Leaf::client("kube-apiserver-kubelet-client", Some("system:masters"))
        })?;
        let pem = authority.certificate_pem();
        let server = certs::server_config(&pair, pem, ClientAuth::Required, &crate::tls::ALPN)?;
        Ok(Self { server: server.into(), client: certs::client_config(pem, Some(&pair))?.into() })
    }
}

pub struct Nodes {
    names: Vec<String>,
    directory: PathBuf,
    clock: Clock,
    supervisor: Supervisor,
    connector: Connector,
    tls: KubeletTls,
    running: Mutex<Option<Stage>>,
}

impl Nodes {
    pub fn new(
        setup: &Setup,
        supervisor: &Supervisor,
        connector: &Connector,
        tls: KubeletTls,
    ) -> Self {
        Self {
            names: (1..=setup.nodes).map(|number| format!("node-{number}")).collect(),
            directory: setup.directory.join("nodes"),
            clock: setup.clock.clone(),
            supervisor: supervisor.clone(),
            connector: connector.clone(),
            tls,
            running: Mutex::default(),
        }
    }

    /// Starts kubelets with empty runtimes, also after [`Self::stop`].
    pub async fn start(&self) -> anyhow::Result<()> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        let (address, stage) = (listener.local_addr()?, self.supervisor.stage());
        let mut handles = Vec::new();
        for (index, name) in (0..).zip(&self.names) {
            let range = Ipv4Addr::from_bits(Ipv4Addr::new(10, 128, 0, 0).to_bits() + (index << 8));
            let (runtime, root) = (
                Arc::new(Hollow::with_clock(range, 24, self.clock.clone())),
                self.directory.join(name),
            );
            let (connector, port) = (self.connector.clone(), address.port());
            let mut config = KubeletConfig::new(name, connector, runtime, root, address.ip(), port);
            config.pod_cidr = format!("{range}/24");
            config.clock = self.clock.clone();
            let kubelet = Kubelet::new(config);
            handles.push(kubelet.handle());
            stage.part("kubelet", kubelet, |kubelet, stop| async move { kubelet.run(stop).await });
        }
        let (tls, nodes) = (self.tls.server.clone(), kubelet_lite::Nodes::new(handles));
        stage.vital("kubelet-listener", |stop| KubeletServer::serve(listener, tls, nodes, stop));
        *self.running.lock().await = Some(stage);
        Ok(())
    }

    pub async fn are_ready(&self, admin: &kube::Client) -> bool {
        let api: Api<Node> = Api::all(admin.clone());
        // The last node to start is most likely not ready yet.
        for name in self.names.iter().rev() {
            if !api.get(name).await.is_ok_and(|node| is_ready(&node)) {
                return false;
            }
        }
        true
    }

    pub async fn stop(&self) {
        let running = self.running.lock().await.take();
        if let Some(stage) = running {
            stage.stop().await;
        }
    }
}

fn is_ready(node: &Node) -> bool {
    let taints = ["node.kubernetes.io/not-ready", "node.kubernetes.io/unreachable"];
    node.is_ready() && node.spec.taints.iter().all(|own| taints.iter().all(|key| own.key != *key))
}
