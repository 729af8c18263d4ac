//! `coracle controller-manager`.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, anyhow};
use certs::x509::Certificate;
use client::https::Kubeconfig;
use controller_manager::{Authority, Config, PodRanges, Signing};
use local::exit::Usage;
use run::api::authority::FilesAuthority;
use settings::flags::duration;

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
    /// Controllers to run: `*` for all, NAME adds one, -NAME removes one
    #[arg(long, value_name = "LIST", default_value = "*", value_delimiter = ',')]
    controllers: Vec<String>,
    /// Give each node a range of --cluster-cidr [default: false]
    #[arg(long, value_name = "BOOL", num_args = 0..=1, default_missing_value = "true")]
    allocate_node_cidrs: Option<bool>,
    /// IPv4 range of all pods, and for dual stack an IPv6 range after a comma
    #[arg(long, value_name = "CIDR")]
    cluster_cidr: Option<PodRanges>,
    /// Prefix length of a node's IPv4 range [default: 24]
    #[arg(long, alias = "node-cidr-mask-size-ipv4", value_name = "N", requires = "cluster_cidr")]
    node_cidr_mask_size: Option<u8>,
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
    /// Authority to publish as kube-root-ca.crt [default: that of the kubeconfig]
    #[arg(long, value_name = "FILE")]
    root_ca_file: Option<PathBuf>,
    /// Authority that signs approved certificate requests
    #[arg(long, value_name = "FILE", requires = "cluster_signing_key_file")]
    cluster_signing_cert_file: Option<PathBuf>,
    /// Key of that authority
    #[arg(long, value_name = "FILE", requires = "cluster_signing_cert_file")]
    cluster_signing_key_file: Option<PathBuf>,
    /// Greatest lifetime of the certificates that it signs
    #[arg(long, value_name = "DURATION", default_value = "8760h", value_parser = duration)]
    cluster_signing_duration: Duration,
    /// Time without a heartbeat after which a node is unreachable
    #[arg(long, value_name = "DURATION", default_value = "50s", value_parser = duration)]
    node_monitor_grace_period: Duration,
    /// Number of finished pods to keep, 0 for all
    #[arg(long, value_name = "N", default_value_t = 12_500)]
    terminated_pod_gc_threshold: usize,
    /// Interval between two rounds of an autoscaler
    #[arg(long, value_name = "DURATION", default_value = "15s", value_parser = duration)]
    horizontal_pod_autoscaler_sync_period: Duration,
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
    fn pod_range(&self) -> Result<Option<PodRanges>, Usage> {
        match (self.allocate_node_cidrs.unwrap_or(false), self.cluster_cidr) {
            (false, None) => Ok(None),
            (true, Some(ranges)) => {
                ranges.divided(self.node_cidr_mask_size).map(Some).map_err(Usage)
            }
            _ => Err(Usage(
                "give both --allocate-node-cidrs and --cluster-cidr, or neither".to_owned(),
            )),
        }
    }

    fn config(self, kubeconfig: &Kubeconfig) -> anyhow::Result<Config> {
        for services in &self.service_cluster_ip_range {
            let mut pods = self.cluster_cidr.into_iter().flat_map(PodRanges::iter);
            if let Some(pods) = pods.find(|pods| pods.contains(services) || services.contains(pods))
            {
                let fault = format!(
                    "--cluster-cidr {pods} overlaps --service-cluster-ip-range {services}; change one"
                );
                return Err(Usage(fault).into());
            }
        }
        if let Some(name) = &self.cluster_name {
            tracing::info!("managing the cluster {name:?}");
        }
        let mut config = Config::new(match self.use_service_account_credentials {
            Some(true) => accounts::connector(kubeconfig, PROGRAM)?,
            Some(false) | None => kubeconfig.connector(PROGRAM)?,
        });
        config.disabled = controller_manager::unselected(&self.controllers)
            .map_err(|fault| Usage(format!("--controllers: {fault}")))?;
        config.cluster_cidr.send_replace(self.pod_range()?);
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
        if let Some((certificates, key)) =
            self.cluster_signing_cert_file.zip(self.cluster_signing_key_file)
        {
            let authority = Arc::new(FilesAuthority { certificates, key });
            authority.current().map_err(|fault| anyhow!("--cluster-signing-cert-file: {fault}"))?;
            config.signing = Some(Signing { authority, duration: self.cluster_signing_duration });
        }
        if let Some(key) = self.service_account_private_key_file {
            let keys = certs::LiveTokenKeys::of_files(key, Vec::new());
            config.token_keys = Some(keys.context("--service-account-private-key-file")?);
        }
        config.timings.node_grace = self.node_monitor_grace_period;
        config.timings.terminated_pod_threshold = self.terminated_pod_gc_threshold;
        config.timings.autoscaler_period = self.horizontal_pod_autoscaler_sync_period;
        Ok(config)
    }
}
