//! Runs the proxy until a signal comes.

use std::time::Duration;

use anyhow::bail;
use client::https::Kubeconfig;
use local::exit::Usage;
use local::node_name::host_name;
use proxy::Notices;
use proxy::config::{Config, Mode};
use run_process::host::signals::Signals;
use run_process::supervisor::Supervisor;
use rustix::thread::{CapabilitySet, capabilities};
use tokio::sync::watch;

use super::Options;

/// Time between readings of `--config`. A mounted ConfigMap changes by a swap of links, which a watch of
/// the file would miss.
const RELOAD_PERIOD: Duration = Duration::from_secs(2);

pub fn run(options: &Options) -> anyhow::Result<()> {
    let (config, warning) = options.load()?;
    warning.iter().for_each(|warning| tracing::warn!("{warning}"));
    let is_privileged = capabilities(None)?.effective.contains(CapabilitySet::NET_ADMIN);
    if !is_privileged && (options.cleanup || config.mode != Mode::Userspace) {
        bail!(
            "rules in the kernel need CAP_NET_ADMIN: run as root, or serve node ports alone with \
             --proxy-mode userspace"
        );
    }
    if options.cleanup {
        return Ok(proxy::remove_all(config.ipvs.excluded)?);
    }
    run_process::host::runtime::serve(serve(options, config, warning))
}

async fn serve(options: &Options, config: Config, warning: Option<String>) -> anyhow::Result<()> {
    let mut signals = Signals::install()?;
    let Some(kubeconfig) = &config.kubeconfig else {
        bail!(Usage("give --kubeconfig, or clientConnection.kubeconfig in --config".to_owned()));
    };
    let client = Kubeconfig::read(kubeconfig)?.client("kube-proxy")?;
    let (node, supervisor) =
        (config.node_name.clone().unwrap_or_else(host_name), Supervisor::default());
    let tasks = supervisor.stage();
    tracing::info!(node, mode = %config.mode, "serving Services");
    let notices = Notices::start(client.clone(), &node, tasks.token());
    let (current, config) = watch::channel(config);
    tasks.part("proxy", (client, notices, config), |(client, notices, config), stop| {
        proxy::run(proxy::Options { client, notices, config, embedding: None }, stop)
    });
    tokio::select! {
        outcome = supervisor.run(&mut signals, "the rules stay", tasks.stop()) => outcome,
        never = reload(options, current, warning), if options.config.is_some() => match never {},
    }
}

/// `reported` is the warning about the file that the log has already.
async fn reload(
    options: &Options,
    current: watch::Sender<Config>,
    mut reported: Option<String>,
) -> std::convert::Infallible {
    const KEPT: &str = "the previous configuration stays in effect";
    loop {
        tokio::time::sleep(RELOAD_PERIOD).await;
        let old = current.borrow().clone();
        let warning = match options.load() {
            Err(error) => Some(format!("{KEPT}: {error:#}")),
            Ok((new, _))
                if (&new.node_name, &new.kubeconfig) != (&old.node_name, &old.kubeconfig) =>
            {
                Some(format!("{KEPT}: another node name or kubeconfig needs a restart"))
            }
            Ok((new, warning)) => {
                if new != old {
                    current.send_replace(new);
                }
                warning
            }
        };
        if let Some(warning) = warning.as_ref().filter(|_| warning != reported) {
            tracing::warn!("{warning}");
        }
        reported = warning;
    }
}
