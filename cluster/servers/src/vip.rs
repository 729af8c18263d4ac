//! `--vip`: an address for the API that one server holds at a time.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, ensure};
use network::floating::Floating;
use run_process::leading::Work;

/// Time after which the kernel removes the address of a killed server.
const LIFETIME: Duration = Duration::from_secs(3);
const RENEW_EVERY: Duration = Duration::from_secs(1);

/// The index of the interface for `vip`.
pub fn interface(vip: IpAddr, own: IpAddr) -> anyhow::Result<u32> {
    ensure!(run_process::host::rootless::is_root(), "--vip needs root");
    ensure!(vip != own, "--vip {vip} is this host's own address; choose a free one");
    network::interfaces::on_link(vip)
        .with_context(|| format!("--vip {vip} is in no subnet of this host (see `ip address`)"))
}

pub fn work(vip: IpAddr, interface: u32) -> Work {
    Arc::new(move |stop| {
        Box::pin(async move { _ = stop.run_until_cancelled(hold(vip, interface)).await })
    })
}

async fn hold(vip: IpAddr, interface: u32) {
    let mut held: Option<Floating> = None;
    loop {
        let outcome = match &held {
            Some(address) => address.renew(),
            None => Floating::take(vip, interface, LIFETIME).map(|address| {
                tracing::info!("holding the virtual address {vip}");
                held = Some(address);
            }),
        };
        if let Err(error) = outcome {
            tracing::warn!(%error, "cannot hold --vip {vip}");
        }
        tokio::time::sleep(RENEW_EVERY).await;
    }
}
