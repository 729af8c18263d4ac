//! `coracle scheduler`.

use std::path::PathBuf;

use client::https::Kubeconfig;
use local::exit::Usage;
use settings::scheduler::SchedulerSettings;

use super::election::Election;
use super::run::Replica;
use super::secure_port::SecurePort;

const PROGRAM: &str = "kube-scheduler";
const PORT: u16 = run::api::component_pages::SCHEDULER_PORT;

#[derive(Debug, clap::Args)]
#[command(args_override_self = true, mut_arg("scheduler_config", |flag| flag.long("config")))]
pub struct Options {
    /// Kubeconfig with the server and the credentials [default: the one named in --config]
    #[arg(long, value_name = "FILE")]
    kubeconfig: Option<PathBuf>,
    #[command(flatten)]
    common: SchedulerSettings,
    #[command(flatten)]
    election: Election,
    #[command(flatten)]
    port: SecurePort,
}

pub fn run(options: Options) -> anyhow::Result<()> {
    let mut file = options.common.read()?;
    let election = options.election.config(PROGRAM, std::mem::take(&mut file.leader_election))?;
    let path = options.kubeconfig.or(file.client_connection.kubeconfig.take());
    let path = path.ok_or_else(|| {
        Usage("give --kubeconfig, or clientConnection.kubeconfig in --config".to_owned())
    })?;
    let kubeconfig = &Kubeconfig::read(&path)?;
    let replica =
        Replica { program: PROGRAM, kubeconfig, port: options.port, default_port: PORT, election };
    replica.run(Box::new(move |metrics, cancel| {
        let metrics = Some(scheduler::Metrics::register(metrics));
        let config = run::assembly::scheduler(&file, kubeconfig.connector(PROGRAM)?, metrics);
        Ok(Box::pin(scheduler::run(config, cancel)))
    }))
}
