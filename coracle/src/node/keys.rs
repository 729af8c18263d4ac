//! A change by `coracle certs`, which reaches the whole cluster and then the user's context.

use certs_tool::{KeyChange, Perform};
use operate::cluster::Cluster;

pub fn change(change: &KeyChange<'_>, perform: Perform<'_>) -> anyhow::Result<()> {
    servers::change_keys(change, perform)?;
    if let Some(Err(error)) = change.data_dir().map(Cluster::renew_context) {
        eprintln!("warning: your kubectl context is not updated until the next start: {error:#}");
    }
    Ok(())
}
