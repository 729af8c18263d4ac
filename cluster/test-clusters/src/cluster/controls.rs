//! The assembly of the controls and a level's components around an API server.
//!
//! It has two steps, because some controls are part of the server's configuration and others are its clients.

use std::fs::File;
use std::io::Write;
use std::path::PathBuf;
use std::sync::Arc;

use anyhow::Context;
use apiserver::ApiServer;
use apiserver::intercept::Interception;
use axum::extract::DefaultBodyLimit;
use axum::routing::get;
use axum::{Json, Router};
use base::clock::Clock;
use jiff::SignedDuration;
use local::exit::Usage;
use run::api::authority::FilesAuthority;
use run_process::supervisor::Supervisor;
use serde_json::{Value, json};
use settings::cluster::PartOptions;
use store::Store;

use super::Level;
use super::components::Components;
use super::kubelet_tls::KubeletTls;
use super::nodes::Nodes;
use super::plan::CONTROLLER;
use crate::faults::{Faults, Surroundings};
use crate::report::{Activity, Recorder};
use crate::rules::RuleBook;
use crate::seeds::Outcome;
use crate::state::{Keys, States};

/// The largest body is a saved state.
const MAX_BODY_BYTES: usize = 1 << 30;

/// The choices of the command that starts a test cluster.
pub struct Setup {
    pub level: Level,
    pub parts: PartOptions,
    /// Number of nodes at the level `cluster`.
    pub nodes: u32,
    /// True if the Nodes of real hosts become hollow nodes.
    pub adopts_nodes: bool,
    /// For the files of hollow nodes. The caller removes it.
    pub directory: PathBuf,
    /// PEM of the authority of the API server's certificate, for `kube-root-ca.crt`.
    pub root_ca: Option<String>,
    pub signer: Option<FilesAuthority>,
    /// The keys that go into saved states.
    pub keys: Option<Keys>,
    /// The rules document of the start.
    pub rules: Option<Value>,
    /// The adjustable clock of all parts.
    pub clock: Clock,
    /// Knows the controller's user, and whether the controller can be crashed.
    pub faults: Arc<Faults>,
    /// Gets the outcome when the cluster stops.
    pub outcome_file: Option<File>,
}

impl Setup {
    pub fn new(level: Level, parts: PartOptions, directory: PathBuf) -> Self {
        let clock = Clock::adjustable(SignedDuration::ZERO);
        let faults = Faults::new(CONTROLLER.to_owned(), None);
        Self {
            level,
            clock,
            faults,
            nodes: 1,
            adopts_nodes: false,
            directory,
            root_ca: None,
            signer: None,
            parts,
            keys: None,
            rules: None,
            outcome_file: None,
        }
    }
}

/// The controls before the API server exists.
pub struct Controls {
    setup: Setup,
    store: Arc<dyn Store>,
    kubelet_tls: Option<KubeletTls>,
    activity: Activity,
}

/// The running controls and components.
pub struct Running {
    /// The API with the controls, for `ApiServer::serve_router`.
    pub router: Router,
    pub recorder: Recorder,
    pub states: Arc<States>,
    pub faults: Arc<Faults>,
    components: Arc<Components>,
    outcome_file: Option<File>,
}

impl Controls {
    /// Gives `config` the clock and the way to the nodes.
    pub fn prepare(setup: Setup, config: &mut apiserver::Config) -> anyhow::Result<Self> {
        let kubelet_tls = (setup.level == Level::Cluster).then(KubeletTls::generate).transpose()?;
        if let Some(tls) = &kubelet_tls {
            config.kubelet_client_tls = Some(tls.client.clone());
            config.resource_metrics = true;
        }
        config.sources = Arc::new(apiserver::SystemSources(setup.clock.clone()));
        Ok(Self { setup, store: config.store.clone(), kubelet_tls, activity: Activity::default() })
    }

    /// Starts what the level runs, and returns once the default namespace accepts pods and the nodes are Ready.
    pub async fn start(
        self,
        supervisor: &Supervisor,
        apiserver: &ApiServer,
    ) -> anyhow::Result<Running> {
        let Self { mut setup, store, kubelet_tls, activity } = self;
        let connector = client::connector(apiserver.router());
        let nodes =
            kubelet_tls.map(|tls| Arc::new(Nodes::new(&setup, supervisor, &connector, tls)));
        let components =
            Arc::new(Components::new(&mut setup, supervisor, &connector, nodes.clone())?);

        let states =
            States::new(store, components.clone(), setup.clock.clone(), setup.keys.clone());
        let mut rules = RuleBook::default();
        crate::pods::add_to(&mut rules, nodes.as_ref().map(|nodes| nodes.rules.clone()));
        setup.faults.add_to(&mut rules);
        if let Some(document) = &setup.rules {
            rules
                .set(document)
                .map_err(|refusals| Usage(format!("--rules or --fault: {refusals}")))?;
        }
        let mut routes = vec![
            // By this a client tells a test cluster from any other.
            Router::new().route("/", get(|| async { Json(json!({"kind": "TestCluster"})) })),
            Arc::new(rules).routes(),
            states.routes(),
            crate::clock::routes(&setup.clock, &activity),
        ];
        routes.extend(nodes.map(|nodes| crate::nodes::routes(nodes)));

        components.start().await.context("cannot start the cluster's components")?;
        // Only now, so that the record leaves out the start, and the start does not pay for it.
        let recorder = Recorder::new(activity);
        let (admin, resources) = (run::api::admin(&connector), Box::new(apiserver.resources()));
        setup.faults.attach(Surroundings { recorder: recorder.clone(), admin, resources });
        let (injector, observer) = (setup.faults.clone(), Arc::new(recorder.clone()));
        apiserver.intercept(Interception::new(injector, observer));
        routes.push(recorder.routes());
        let controls =
            run_process::control::mount(routes).layer(DefaultBodyLimit::max(MAX_BODY_BYTES));
        let router = apiserver.router_with_controls(controls);
        let Setup { faults, outcome_file, .. } = setup;
        Ok(Running {
            router: states.holding_writes(router),
            states,
            recorder,
            faults,
            components,
            outcome_file,
        })
    }
}

impl Running {
    /// Stops the components. The API server has to outlive them.
    pub async fn stop(&self) {
        if let Some(mut file) = self.outcome_file.as_ref()
            && let Err(error) = file.write_all(json!(self.outcome()).to_string().as_bytes())
        {
            tracing::warn!(%error, "cannot tell `coracle envtest` of this server's run");
        }
        self.components.stop().await;
    }

    /// As far as the cluster knows it.
    pub(crate) fn outcome(&self) -> Outcome {
        let (faults, report) = (&self.faults, self.recorder.report());
        Outcome {
            fired: faults.fired(),
            idle: faults.idle(),
            sites: faults.sites(),
            holds: faults.polls.holds(),
            report,
            ..Outcome::default()
        }
    }
}
