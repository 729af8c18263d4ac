//! The parts that keep a running cluster in step with its host and with time.

use std::path::PathBuf;
use std::sync::Arc;

use client::{EventRecorder, EventType};
use run_process::supervisor::Stage;
use settings::cluster::Settings;

use super::announce::node_reference;
use super::api_address;
use super::control_plane::ControlPlane;
use super::directory::DataDir;
use super::nodes::Nodes;
use super::rotation::Rotation;
use super::tls::Tls;

pub struct Maintenance {
    pub stage: Stage,
    /// For events of the cluster as a whole.
    pub events: EventRecorder,
}

impl Maintenance {
    pub fn new(cluster: &ControlPlane) -> Self {
        let stage = cluster.supervisor.stage();
        let events = EventRecorder::start(cluster.admin(), "coracle", &cluster.name, stage.token());
        Self { stage, events }
    }

    /// Returns the remarks about this host for the announcement, and warns when it later gets a route to addresses that
    /// the cluster uses.
    pub fn examine_host(
        &self,
        options: &Settings,
        data_dir: &DataDir,
        nodes: &Nodes,
    ) -> Vec<String> {
        let node = node_reference(&options.host.name);
        let mut notes = nodes.notes();
        if nodes.run_containers() {
            notes.extend(crate::checkup::notes(data_dir.path()));
            let with = (PathBuf::from(data_dir.path()), self.events.clone(), node);
            self.stage.part("routes", with, |(data_dir, events, node), stop| {
                stop.run_until_cancelled_owned(crate::checkup::follow_routes(
                    data_dir,
                    move |note| {
                        tracing::warn!("{note}");
                        events.event_about(
                            node.clone(),
                            EventType::Warning,
                            "RangeOverlapsRoute",
                            note,
                        );
                    },
                ))
            });
        }
        notes
    }

    /// Follows the host's address, renews certificates, and follows and publishes the revocation lists.
    pub fn start(
        &self,
        cluster: &ControlPlane,
        data_dir: &DataDir,
        rotation: Rotation,
        tls: Arc<Tls>,
    ) {
        api_address::follow(&self.stage, cluster, &data_dir.runtime(), self.events.clone());
        super::space::follow(&self.stage, cluster, data_dir.path(), self.events.clone());
        super::erasure::follow(&self.stage, cluster, data_dir);
        self.stage.part("certificates", tls, async |tls, stop| {
            stop.run_until_cancelled(tls.follow()).await
        });
        self.stage.part("certificates", (data_dir.pki(), cluster.admin()), |(pki, admin), stop| {
            stop.run_until_cancelled_owned(super::node_trust::publish(pki, admin))
        });
        let with = (rotation, cluster.host.clone(), self.events.clone());
        self.stage.part("certificates", with, |(rotation, host, events), stop| {
            stop.run_until_cancelled_owned(rotation.run(host, events))
        });
    }
}
