//! `coracle scheduler`.

use std::path::{Path, PathBuf};

use client::https::Kubeconfig;
use scheduler::configuration::Configuration;

use super::election::Election;
use super::run::Replica;
use super::secure_port::SecurePort;
use crate::exit::Usage;

const PROGRAM: &str = "kube-scheduler";
const PORT: u16 = crate::api::component_pages::SCHEDULER_PORT;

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

/// The file of `--config`, or the defaults.
pub fn read_configuration(path: Option<&Path>) -> anyhow::Result<Configuration> {
    let Some(path) = path else { return Ok(Configuration::default()) };
    let text = base::textfile::read(path)?;
    let decoded = objects::decode::decode(
        objects::decode::Format::Yaml,
        findings::without_last_mark(&text).as_bytes(),
    );
    let refused = |fault: String| Usage(format!("--config {}: {fault}", path.display()));
    let document = decoded.map_err(|error| refused(findings::syntax_error(&text, error)))?.object;
    let read = Configuration::from_value(document).map_err(|all| refused(all.to_string()))?;
    if let Some(warning) = read.ignored.warning() {
        tracing::warn!("--config {}: {warning}", path.display());
    }
    Ok(read)
}
