//! The health port and the metrics port of the built-in proxy, and its readiness.

use std::net::SocketAddr;

use kubelet_lite::built_in::Port;
use proxy::Pages;
use proxy::config::Config;
use run_process::built_in::{Board, PROXY, Report};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::ports::{Bound, Exposure};

const HEALTH_PORT: u16 = 10256;
const METRICS_PORT: u16 = 10249;

#[derive(Clone)]
pub struct ProxyPorts {
    pub board: Board,
    pub exposure: Exposure,
}

impl ProxyPorts {
    /// Runs until `stop`, and follows the addresses in the proxy's ConfigMap.
    ///
    /// It opens the board, so the proxy must be the last part to start: a proxy that runs is how a joined node
    /// knows that its control plane is Coracle's, and a stock one would not understand the pods.
    pub async fn serve(
        &self,
        pages: Pages,
        mut config: watch::Receiver<Config>,
        stop: CancellationToken,
    ) {
        self.board.open();
        while !stop.is_cancelled() {
            let (chosen, term) = (addresses(&config.borrow_and_update()), stop.child_token());
            let (for_health, health) = self.bind(chosen.0, HEALTH_PORT).await;
            let (for_metrics, metrics) = self.bind(chosen.1, METRICS_PORT).await;
            let port = |name, bound: &Option<Bound>| Some(Port::tcp(name, bound.as_ref()?.port));
            let ports = [port("metrics", &metrics), port("healthz", &health)];
            let ports: Vec<Port> = ports.into_iter().flatten().collect();
            let following = async {
                term.run_until_cancelled(self.follow(&pages, ports, &mut config, chosen)).await;
                term.cancel();
            };
            tokio::join!(
                for_health.serve(health, pages.health(), &term),
                for_metrics.serve(metrics, pages.metrics(), &term),
                following
            );
        }
    }

    async fn bind(&self, chosen: Option<SocketAddr>, default: u16) -> (Exposure, Option<Bound>) {
        let exposure = match chosen {
            Some(address) => self.exposure.open_within_limit(address.ip()),
            None => self.exposure.clone(),
        };
        let bound = exposure.bind(chosen.map_or(default, |address| address.port())).await;
        (exposure, bound)
    }

    /// Reports the proxy's health until other addresses are chosen.
    async fn follow(
        &self,
        pages: &Pages,
        ports: Vec<Port>,
        config: &mut watch::Receiver<Config>,
        chosen: Addresses,
    ) {
        let mut health = pages.is_healthy();
        while addresses(&config.borrow_and_update()) == chosen {
            let is_ready = Some(*health.borrow_and_update());
            self.board
                .report(&PROXY, Report { ports: ports.clone(), is_ready, ..Report::default() });
            tokio::select! {
                _ = health.changed() => {}
                Ok(()) = config.changed() => {}
            }
        }
    }
}

/// The addresses of health and of metrics.
type Addresses = (Option<SocketAddr>, Option<SocketAddr>);

fn addresses(config: &Config) -> Addresses {
    (config.healthz, config.metrics)
}
