//! `coracle controller-manager`.

use std::path::PathBuf;

use anyhow::{Context, anyhow};
use certs::x509::Certificate;
use client::https::Kubeconfig;
use controller_manager::{Authority, Config};
use local::exit::Usage;
use run::api::authority::FilesAuthority;
use settings::controllers::ControllerSettings;

use super::accounts;
use super::election::Election;
use super::run::Replica;
use super::secure_port::SecurePort;

const PROGRAM: &str = "kube-controller-manager";
const PORT: u16 = run::api::component_pages::CONTROLLERS_PORT;

#[derive(Debug, clap::Args)]
#[command(args_override_self = true)]
pub struct Options {
    /// Kubeconfig with the server and the credentials
    #[arg(long, value_name = "FILE")]
    kubeconfig: PathBuf,
    #[command(flatten)]
    controllers: Controllers,
    #[command(flatten)]
    election: Election,
    #[command(flatten)]
    port: SecurePort,
}

#[derive(Debug, clap::Args)]
struct Controllers {
    #[command(flatten)]
    common: ControllerSettings,
    /// Give each node a range of --cluster-cidr [default: false]
    #[arg(long, value_name = "BOOL", num_args = 0..=1, default_missing_value = "true")]
    allocate_node_cidrs: Option<bool>,
    /// Run each controller as its own service account [default: false]
    #[arg(long, value_name = "BOOL", num_args = 0..=1, default_missing_value = "true")]
    use_service_account_credentials: Option<bool>,
    /// Key that signs the tokens in Secrets [default: the API server signs them]
    #[arg(long, value_name = "FILE")]
    service_account_private_key_file: Option<PathBuf>,
    /// Ranges of Services, which --cluster-cidr must not overlap
    #[arg(long, value_name = "CIDRS", value_delimiter = ',')]
    service_cluster_ip_range: Vec<ipnet::IpNet>,
    /// Name of the cluster, for the log
    #[arg(long, value_name = "NAME")]
    cluster_name: Option<String>,
    /// CA certificate to publish as kube-root-ca.crt [default: that of the kubeconfig]
    #[arg(long, value_name = "FILE")]
    root_ca_file: Option<PathBuf>,
    /// CA certificate that signs approved certificate requests
    #[arg(long, value_name = "FILE", requires = "cluster_signing_key_file")]
    cluster_signing_cert_file: Option<PathBuf>,
    /// Key of --cluster-signing-cert-file
    #[arg(long, value_name = "FILE", requires = "cluster_signing_cert_file")]
    cluster_signing_key_file: Option<PathBuf>,
}

pub fn run(options: Options) -> anyhow::Result<()> {
    let Options { kubeconfig, controllers, election, port } = options;
    let election = election.config(PROGRAM, Default::default())?;
    let kubeconfig = &Kubeconfig::read(&kubeconfig)?;
    let replica = Replica { program: PROGRAM, kubeconfig, port, default_port: PORT, election };
    replica.run(Box::new(|metrics, cancel| {
        let mut config = controllers.config(kubeconfig)?;
        config.metrics = Some(controller_manager::Metrics::register(metrics));
        Ok(Box::pin(controller_manager::run(config, cancel)))
    }))
}

impl Controllers {
    fn config(self, kubeconfig: &Kubeconfig) -> anyhow::Result<Config> {
        self.common.check_ranges(self.service_cluster_ip_range)?;
        anyhow::ensure!(
            self.allocate_node_cidrs.unwrap_or(false) == self.common.cluster_cidr.is_some(),
            Usage("--allocate-node-cidrs needs --cluster-cidr; give both, or neither".to_owned())
        );
        if let Some(name) = &self.cluster_name {
            tracing::info!("managing the cluster {name:?}");
        }
        let connector = match self.use_service_account_credentials {
            Some(true) => accounts::connector(kubeconfig, PROGRAM)?,
            Some(false) | None => kubeconfig.connector(PROGRAM)?,
        };
        let files = self.cluster_signing_cert_file.zip(self.cluster_signing_key_file);
        let signer = files.map(|(certificates, key)| FilesAuthority { certificates, key });
        if let Some(Err(fault)) = signer.as_ref().map(Authority::current) {
            anyhow::bail!("--cluster-signing-cert-file: {fault}");
        }
        let mut config = run::assembly::controllers(&self.common, connector, signer)?;
        config.cluster_cidr.send_replace(self.common.pod_ranges());
        let roots = match &self.root_ca_file {
            Some(path) => base::textfile::read(path).context("--root-ca-file")?,
            None => kubeconfig.authority_pem()?,
        };
        Certificate::all_from_pem(&roots).map_err(|error| anyhow!("--root-ca-file is {error}"))?;
        anyhow::ensure!(
            !roots.contains("PRIVATE KEY"),
            "--root-ca-file is published: remove its key"
        );
        config.root_ca = Some(tokio::sync::watch::channel(roots).1);
        if let Some(key) = self.service_account_private_key_file {
            let keys = certs::LiveTokenKeys::of_files(key, Vec::new());
            config.token_keys = Some(keys.context("--service-account-private-key-file")?);
        }
        Ok(config)
    }
}
