//! The command `coracle test-cluster`: a cluster for the program that started it.

use std::fs::File;
use std::io::Write;
use std::os::fd::AsFd;
use std::os::unix::fs::FileTypeExt;

use anyhow::Context;
use local::janitor::Scratch;
use run_process::host::signals::Signals;
use run_process::host::{parent, runtime};
use serde_json::json;
use tokio::sync::oneshot;

use super::plan::Plan;
use super::start::TestCluster;
use super::{OpenBackup, TestClusterOptions};

pub fn serve(options: &TestClusterOptions, open: OpenBackup) -> anyhow::Result<()> {
    parent::end_with_parent()?;
    let record = options.given.clone().resolve()?.record;
    run_process::logging::start(&record.values.part()?);
    let plan = Plan::read(options, &record, open)?;
    let scratch = Scratch::create()?;
    runtime::serve_small(async {
        let mut signals = Signals::install()?.with_hangup()?;
        let cluster =
            signals.or_stop(TestCluster::start(&plan, plan.setup(scratch.path()))).await?;
        announce(&cluster).context("cannot print the cluster's line")?;
        tokio::select! {
            _ = signals.next() => Ok(()),
            closed = until_input_closes() => closed.context("cannot read standard input"),
            failure = cluster.failed() => Err(failure),
        }
    })
}

/// The line is a contract with the kits, and all that is printed.
fn announce(cluster: &TestCluster) -> anyhow::Result<()> {
    let line = json!({
        "server": cluster.server,
        "kubeconfig": cluster.kubeconfig.to_string_lossy(),
        "controllerKubeconfig": cluster.controller_kubeconfig.to_string_lossy(),
        "version": base::version::Minor::current().git_version(),
        "pid": std::process::id(),
    });
    let mut output = std::io::stdout().lock();
    Ok(writeln!(output, "{line}").and_then(|()| output.flush())?)
}

/// Only a pipe or a socket can close. `/dev/null`, which a shell gives to its background jobs, would end the
/// cluster at once, and reading a terminal would stop such a job.
async fn until_input_closes() -> anyhow::Result<()> {
    let mut input = File::from(std::io::stdin().as_fd().try_clone_to_owned()?);
    let kind = input.metadata()?.file_type();
    if !kind.is_fifo() && !kind.is_socket() {
        return std::future::pending().await;
    }
    let (tell, closed) = oneshot::channel();
    // Not a blocking task, for which the runtime's end would wait. An error of the reading is an end too.
    let read = move || tell.send(std::io::copy(&mut input, &mut std::io::sink()).is_ok());
    std::thread::Builder::new().name("stdin".to_owned()).spawn(read)?;
    Ok(closed.await.map(drop)?)
}
