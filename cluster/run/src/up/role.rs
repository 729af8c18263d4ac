//! The steps in which a cluster of one process and one of several servers differ.

use async_trait::async_trait;
use run_process::host::signals::Signals;
use run_process::supervisor::Stage;
use settings::cluster::Settings;

use super::cluster_store::ClusterStore;
use super::control_plane::ControlPlane;
use super::health::AskPeers;
use super::listeners::Listeners;
use super::nodes::Nodes;
use super::pki::{Pki, PkiConfig};
use super::rollover::AskServers;
use super::tls::Tls;

/// [`life`](super::life) calls the methods in this order. Their defaults are those of a cluster of one process.
#[async_trait(?Send)]
pub trait Role {
    /// Opens the certificates and the store, and takes the listeners that the role serves itself.
    async fn open(
        &self,
        pki: PkiConfig,
        listeners: &mut Listeners,
        signals: &mut Signals,
    ) -> anyhow::Result<(Pki, ClusterStore)>;

    /// The options for the node, completed by what the cluster has decided.
    async fn node_options(&self, cluster: &ControlPlane) -> anyhow::Result<Settings>;

    /// Starts the role's own parts. `options` are those of [`Role::node_options`].
    async fn serve(
        &self,
        options: &Settings,
        cluster: &ControlPlane,
        nodes: &Nodes,
        tls: &Tls,
        stage: &Stage,
    ) -> anyhow::Result<()>;

    /// The way to ask the servers on other hosts how they are.
    fn ask_peers(&self) -> Option<AskPeers> {
        None
    }

    /// The way to ask the servers on other hosts before an automatic step of a CA's rollover.
    fn ask_servers(&self) -> Option<AskServers> {
        None
    }

    /// The last step of the start, once all parts run. Nothing of the start can fail after it.
    async fn ready(&self) -> anyhow::Result<()> {
        Ok(())
    }

    /// The text after `ready`, in place of the first steps for a new user.
    fn invitation(&self, _cluster: &ControlPlane) -> Option<String> {
        None
    }

    /// Returns when the cluster tells this process to stop.
    async fn removed(&self) {
        std::future::pending().await
    }

    /// First step of the stop, while all parts still run.
    async fn withdraw(&self) {}

    /// True if the pods are left running for the next start.
    async fn keeps_pods(&self) -> bool {
        false
    }

    /// The node has stopped, and the API still serves.
    async fn node_stopped(&self, _cluster: &ControlPlane) {}

    /// Last step, also after a failed start.
    async fn close(&self) {}
}
