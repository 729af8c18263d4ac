//! The start of a whole test cluster in this process: a store in memory, the API on loopback, and the controls.
//!
//! It keeps nothing, so it has no orderly stop: it ends with its async runtime.

use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use apiserver::access::AuthorityFile;
use base::clock::Clock;
use client::Connector;
use client::light::ServiceAccount;
use kube::api::{Api, PostParams, Request};
use local::address::local_url;
use local::exit::Usage;
use run::api::admin;
use run::api::authority::FilesAuthority;
use run::assembly;
use run_admin::manifests;
use run_process::supervisor::Supervisor;
use serde_json::json;
use settings::manifests::Manifest;
use store::{Embedded, Store};
use tokio::net::TcpListener;

use super::credentials::Credentials;
use super::plan::{CONTROLLER, Plan};
use super::webhooks::Webhooks;
use super::{Controls, OpenedBackup, Running, Setup, outbound};
use crate::faults::Faults;

const ADMINISTRATOR: (&str, &[&str]) = ("kubernetes-admin", &["system:masters"]);
/// The API server adds it to the groups of every certificate.
const AUTHENTICATED: &str = "system:authenticated";
const SERVICE_RANGE: &str = "10.96.0.0/16";
/// Above the API server's limit of 3 MiB for a body.
const MAX_STORE_REQUEST_BYTES: usize = 4 << 20;
/// A single member holds no elections, but its requests time out after twice this. Many clusters that start at
/// once can starve each other for longer than the usual 7 s.
const ELECTION_TIMEOUT: Duration = Duration::from_secs(30);
/// No pod has to start for a manifest, and a webhook behind a hollow one never answers.
const APPLY_TIMEOUT: Duration = Duration::from_secs(30);

pub struct TestCluster {
    pub server: String,
    pub kubeconfig: PathBuf,
    pub controller_kubeconfig: PathBuf,
    pub running: Running,
    pub webhooks: Option<Webhooks>,
    supervisor: Supervisor,
}

impl Plan {
    /// The setup for [`TestCluster::start`], which a caller may change.
    pub fn setup(&self, directory: &Path) -> Setup {
        let mut setup =
            Setup::new(self.settings.level, self.settings.parts.clone(), directory.to_owned());
        setup.nodes = self.settings.nodes.unwrap_or(setup.nodes);
        setup.adopts_nodes = self.backup.is_some();
        setup.rules.clone_from(&self.rules);
        setup.clock = Clock::adjustable(self.clock_start());
        setup.faults = Faults::new(self.controller().user, None);
        setup
    }
}

impl TestCluster {
    /// Returns when the cluster is ready, and all manifests are applied and served.
    pub async fn start(plan: &Plan, mut setup: Setup) -> anyhow::Result<Self> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await;
        let listener = listener.context("cannot listen on 127.0.0.1")?;
        let saved = plan.state.as_ref().and_then(|state| state.keys.clone());
        let credentials =
            Credentials::create(&setup.directory, saved).context("cannot prepare the keys")?;
        let (server, controller) = (local_url(&listener)?, plan.controller());
        let groups: Vec<&str> = controller
            .groups
            .iter()
            .map(String::as_str)
            .filter(|it| *it != AUTHENTICATED)
            .collect();
        let kubeconfig = credentials.kubeconfig("admin", &server, ADMINISTRATOR)?;
        let controller_kubeconfig =
            credentials.kubeconfig("controller", &server, (&controller.user, &groups))?;
        let mut manifests = plan.manifests.clone();
        let webhooks = match plan.webhook_port {
            Some(port) => Webhooks::prepare(&mut manifests, port, &credentials, &setup.directory)?,
            None => None,
        };

        let supervisor = Supervisor::default();
        let given = plan.settings.service_ranges.service_cluster_ip_range;
        let backup = plan.backup.as_ref().map(|backup| &backup.opened);
        let ranges = given.or_else(|| plan.state.as_ref()?.service_ranges());
        let ranges = ranges.or_else(|| backup?.service_ranges);
        let (store, ranges) = (open_store(plan).await?, ranges.unwrap_or(SERVICE_RANGE.parse()?));
        let mut config = apiserver::Config::new(store, ranges, listener.local_addr()?);
        // Only encryption reads the prefix, and these settings have none.
        if let Some(note) = plan.settings.api.access.audit.note() {
            tracing::warn!("{note}");
        }
        config.access = plan.settings.api.access.open("")?;
        config.access.encryption = backup.map(OpenedBackup::encryption).transpose()?.flatten();
        // An undo can be rehearsed too.
        config.history.is_on = backup.is_some();
        config.webhook_route = webhooks.as_ref().map(|webhooks| webhooks.address);
        config.webhook_route.into_iter().for_each(outbound::allow);
        configure(&mut config, &mut setup, &credentials)?;
        setup.faults.check_later();
        let controls = Controls::prepare(setup, &mut config)?;
        let apiserver = assembly::api::start(&plan.settings.api, &supervisor, config).await?;
        if let Some(saved) = given.and_then(|_| apiserver.other_service_ranges()) {
            anyhow::bail!(Usage(format!(
                "--from: the state's Services have {saved}; give that to --service-cluster-ip-range"
            )));
        }
        let running = controls.start(&supervisor, &apiserver).await?;

        let stage = supervisor.stage();
        assembly::api::supervise(&stage, apiserver.clone(), None);
        let (tls, router) = (credentials.server()?, running.router.clone());
        let connector = client::connector(apiserver.router());
        assembly::api::serve(&stage, apiserver, listener, tls, router);
        preload(plan, &manifests, &connector).await?;
        running
            .faults
            .check_all()
            .map_err(|refusals| Usage(format!("--rules or --fault: {refusals}")))?;
        running.states.keep().await?;
        // The report is about the test, not about its start.
        running.recorder.restart();
        Ok(Self { server, kubeconfig, controller_kubeconfig, running, webhooks, supervisor })
    }

    /// Waits until a part has failed for good.
    pub async fn failed(&self) -> anyhow::Error {
        self.supervisor.failed().await
    }
}

async fn open_store(plan: &Plan) -> anyhow::Result<Arc<dyn Store>> {
    let mut config = store::Config {
        data_dir: plan.backup.as_ref().map(|backup| backup.opened.store.clone()),
        memory_budget: plan.settings.api.budget.get(),
        max_request_bytes: MAX_STORE_REQUEST_BYTES,
        cluster: store::Cluster { election_timeout: ELECTION_TIMEOUT, ..store::Cluster::default() },
        ..store::Config::default()
    };
    if plan.backup.is_some() {
        // Its cluster may have had a higher one.
        config.maintenance.quota_bytes = -1;
    }
    let store: Arc<dyn Store> = Embedded::open(config).await.context("cannot open the store")?;
    if let Some(state) = &plan.state {
        state.load(&*store).await?;
    }
    Ok(store)
}

/// Gives the keys to the API server and the components.
fn configure(
    config: &mut apiserver::Config,
    setup: &mut Setup,
    credentials: &Credentials,
) -> anyhow::Result<()> {
    let authority = FilesAuthority::new(&setup.directory);
    let clients = certs::Authorities::All(authority.certificates.clone());
    config.access.authentication.clients = Some(AuthorityFile::open(&clients)?);
    config.token_keys = Some(credentials.token_keys()?.into());
    setup.keys = Some(credentials.keys.clone());
    setup.root_ca = Some(credentials.keys.authority_certificate.clone());
    setup.signer = Some(authority);
    Ok(())
}

/// Applies the manifests, and settles the controller's rights.
async fn preload(plan: &Plan, all: &[Manifest], connector: &Connector) -> anyhow::Result<()> {
    let admin = admin(connector);
    if !all.is_empty() {
        manifests::apply(connector, all, APPLY_TIMEOUT).await?;
    }
    for name in all.iter().filter_map(Manifest::definition) {
        manifests::until_served(&admin, name).await?;
    }
    if !plan.is_restricted {
        grant_everything(&admin).await.context("cannot give the controller its permissions")?;
    }
    let Some(account) = &plan.options.controller_account else { return Ok(()) };
    let accounts: Api<ServiceAccount> = Api::namespaced(admin, &account.namespace);
    if accounts.get_opt(&account.name).await?.is_none() {
        anyhow::bail!(Usage(format!(
            "--controller-account: there is no ServiceAccount {}/{}; give its manifest to --apply",
            account.namespace, account.name
        )));
    }
    Ok(())
}

/// By a binding: the group of administrators would also open the controls to the controller.
async fn grant_everything(admin: &kube::Client) -> anyhow::Result<()> {
    const GROUP: &str = "rbac.authorization.k8s.io";
    let binding = json!({
        "apiVersion": format!("{GROUP}/v1"),
        "kind": "ClusterRoleBinding",
        "metadata": {"name": "coracle:test-controller"},
        "roleRef": {"apiGroup": GROUP, "kind": "ClusterRole", "name": "cluster-admin"},
        "subjects": [{"apiGroup": GROUP, "kind": "User", "name": CONTROLLER}],
    });
    let request = Request::new(format!("/apis/{GROUP}/v1/clusterrolebindings"))
        .create(&PostParams::default(), binding.to_string().into_bytes())?;
    match admin.request_text(request).await {
        // A saved state has it already.
        Err(kube::Error::Api(status)) if status.code == 409 => Ok(()),
        created => Ok(created.map(drop)?),
    }
}
