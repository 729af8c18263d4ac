//! The machine's services to its isolated nodes: their way out, and their pulls from its loopback.

use std::path::Path;

use anyhow::Context;
use network::{egress, isolation, loopback};

use crate::host::socket;
use crate::supervisor::Stage;

/// Returns once the nodes can start. Their namespace and its bridge have to exist.
pub async fn serve(
    stage: &Stage,
    socket_directory: &Path,
    registry_port: Option<u16>,
) -> anyhow::Result<()> {
    registry_port.into_iter().for_each(egress::lead_to_registry);
    let started = egress::start(isolation::NODES).await;
    started.context("cannot connect the nodes' network with the machine's")?;
    let path = socket_directory.join(loopback::SOCKET);
    let listening = std::fs::create_dir_all(socket_directory).and_then(|()| socket::listen(&path));
    let (listener, bound) =
        listening.with_context(|| format!("cannot listen on {}", path.display()))?;
    stage.vital("machine-loopback", |stop| {
        stop.run_until_cancelled_owned(async move {
            let _bound = bound;
            loopback::serve(&listener).await;
        })
    });
    Ok(())
}
