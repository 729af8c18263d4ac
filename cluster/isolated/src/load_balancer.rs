//! The parts of the machine's process that give LoadBalancer Services and the standby Ingress their addresses.

use std::path::{Path, PathBuf};
use std::time::Duration;

use local::data_dir::Entry;
use network::isolation;
use proxy::Notices;
use proxy::load_balancer::{MachineBalancer, Standby};
use run_process::supervisor::Stage;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::admission::Admission;
use super::ingress::has_standby;
use super::{Fleet, NodeNetwork};

/// Period of the check whether the administrator's certificate or the authority has been renewed.
const KUBECONFIG_PERIOD: Duration = Duration::from_secs(10);

#[derive(Clone)]
enum Work {
    Balancer(MachineBalancer),
    Standby(Standby),
}

#[derive(Clone)]
struct Part {
    work: Work,
    data_dir: PathBuf,
    /// The source of events.
    node: String,
}

impl Fleet {
    /// Starts the balancer unless a flag has chosen another load balancer, and returns a note if the machine does not reach
    /// that one. `listing` gets the ports for `coracle status`.
    pub fn start_load_balancer(
        &self,
        stage: &Stage,
        network: &NodeNetwork,
        listing: watch::Sender<Vec<String>>,
    ) -> Option<String> {
        let services = &self.plan.options.services;
        let nodes = isolation::nodes();
        let loopback = network.loopback();
        let part =
            |work| Part { work, data_dir: self.plan.data_dir.clone(), node: self.roster.name(1) };
        let standby = Standby { is_on: has_standby(&self.plan.options), loopback };
        stage.part("standby-ingress", part(Work::Standby(standby)), Part::run);
        let (flag, is_on_link) = match &services.load_balancer_pool {
            Some(pool) => ("--load-balancer-pool", pool.overlaps(nodes.into())),
            None if services.load_balancer_on_nodes => ("--load-balancer-on-nodes", true),
            None => {
                let pool = isolation::load_balancer_pool();
                let balancer = MachineBalancer { pool, loopback, listing };
                stage.part("machine-balancer", part(Work::Balancer(balancer)), Part::run);
                return None;
            }
        };
        (!is_on_link || !network.is_routed()).then(|| {
            format!("this machine does not reach the addresses of {flag}; without that flag it reaches load balancers")
        })
    }
}

impl Part {
    async fn run(self, stop: CancellationToken) -> anyhow::Result<()> {
        let kubeconfig = Entry::Kubeconfig.at(&self.data_dir);
        while !stop.is_cancelled() {
            let known = std::fs::read(&kubeconfig)?;
            let client = Admission::open(&self.data_dir)?.admin;
            let outdated = stop.child_token();
            let notices = Notices::start(client.clone(), &self.node, outdated.clone());
            let renewal = async {
                outdated.run_until_cancelled(await_change(&kubeconfig, &known)).await;
                outdated.cancel();
            };
            let working = match self.work.clone() {
                Work::Balancer(balancer) => balancer.run(client, notices, outdated.clone()),
                Work::Standby(standby) => standby.run(client, notices, outdated.clone()),
            };
            tokio::join!(working, renewal);
        }
        Ok(())
    }
}

async fn await_change(path: &Path, known: &[u8]) {
    while std::fs::read(path).ok().is_none_or(|content| content == known) {
        tokio::time::sleep(KUBECONFIG_PERIOD).await;
    }
}
