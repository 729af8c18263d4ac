//! A change by `coracle certs`, which reaches the whole cluster and then the user's context.

use std::time::Duration;

use certs_tool::{KeyChange, Perform};
use local::wait;
use operate::cluster::renew_contexts;

const LOCK_TIMEOUT: Duration = Duration::from_secs(10);

pub fn change(change: &KeyChange<'_>, perform: Perform<'_>) -> anyhow::Result<()> {
    servers::change_keys(change, perform)?;
    let Some(data_dir) = change.data_dir() else { return Ok(()) };
    // The cluster's process does this too, but a script's next command may come first.
    let renewed = wait::until("another command", LOCK_TIMEOUT, &mut || renew_contexts(data_dir));
    if let Err(error) = renewed {
        eprintln!("warning: your kubectl context still has the former certificates: {error:#}");
    }
    Ok(())
}
