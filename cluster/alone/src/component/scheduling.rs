//! `coracle scheduler`.

use std::path::PathBuf;

use client::https::Kubeconfig;
use local::exit::Usage;
use settings::scheduler::read_configuration;

use super::election::Election;
use super::run::Replica;
use super::secure_port::SecurePort;

const PROGRAM: &str = "kube-scheduler";
const PORT: u16 = run::api::component_pages::SCHEDULER_PORT;

#[derive(Debug, clap::Args)]
#[command(args_override_self = true)]
pub struct Options {
    /// Kubeconfig with the server and the credentials [default: the one named in --config]
    #[arg(long, value_name = "FILE")]
    kubeconfig: Option<PathBuf>,
    /// A KubeSchedulerConfiguration, with profiles and the weights of plug-ins
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    #[command(flatten)]
    election: Election,
    #[command(flatten)]
    port: SecurePort,
}

pub fn run(options: Options) -> anyhow::Result<()> {
    let file = read_configuration(options.config.as_deref())?;
    let election = options.election.config(PROGRAM, file.leader_election)?;
    let path = options.kubeconfig.or(file.client_connection.kubeconfig);
    let path = path.ok_or_else(|| {
        Usage("give --kubeconfig, or clientConnection.kubeconfig in --config".to_owned())
    })?;
    let kubeconfig = &Kubeconfig::read(&path)?;
    let replica =
        Replica { program: PROGRAM, kubeconfig, port: options.port, default_port: PORT, election };
    replica.run(Box::new(move |metrics, cancel| {
        let mut config = scheduler::Config::new(kubeconfig.connector(PROGRAM)?);
        config.profiles = file.profiles;
        config.extenders = file.extenders;
        config.metrics = Some(scheduler::Metrics::register(metrics));
        config.percentage_of_nodes_to_score = file.percentage_of_nodes_to_score;
        Ok(Box::pin(scheduler::run(config, cancel)))
    }))
}
