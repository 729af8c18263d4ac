//! `lock`: holds a lock until interrupted, or while a command runs.

use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::os::unix::process::ExitStatusExt;

use bytes::Bytes;
use tokio::process::Command;

use super::Context;
use super::keep_alive::HeldLease;
use super::queue::{QueueEntry, prefix_of};
use crate::arguments::concurrency::Lock;
use crate::failure::{Failure, Kind};
use crate::signals;

pub async fn run(run: &Context, arguments: Lock) -> anyhow::Result<()> {
    let session = run.session().await?;
    let lease = HeldLease::grant(session.clone(), arguments.ttl, run.timeout).await?;
    let prefix = prefix_of(arguments.lock_name.as_bytes());
    let entry = QueueEntry::enqueue(session, prefix, lease.id, Bytes::new(), run.timeout).await?;
    let outcome = tokio::select! {
        outcome = hold(run, &arguments, &entry) => outcome,
        () = lease.lost() => Err(anyhow::anyhow!("session expired")),
    };
    let left = entry.leave().await;
    lease.revoke(run.timeout).await;
    outcome.and(left)
}

/// Acquires the lock and holds it until interrupted or until the command ends.
async fn hold(run: &Context, arguments: &Lock, entry: &QueueEntry) -> anyhow::Result<()> {
    let waited = tokio::select! {
        waited = entry.wait_first() => waited?,
        () = signals::terminated() => {
            anyhow::bail!("context canceled: interrupted before the lock was held")
        }
    };
    let held = entry.read().await?;
    anyhow::ensure!(!held.kvs.is_empty(), "lock lost on init");
    let Some((program, words)) = arguments.exec.split_first() else {
        run.printer.get(&held)?;
        signals::terminated().await;
        return Ok(());
    };
    let key = std::ffi::OsString::from_vec(entry.key.to_vec());
    let since = if waited { held.header.unwrap_or_default() } else { entry.header };
    let status = Command::new(program)
        .args(words)
        .env("ETCD_LOCK_KEY", key)
        .env("ETCD_LOCK_REV", since.revision.to_string())
        .kill_on_drop(true)
        .status()
        .await?;
    match (status.code(), status.signal()) {
        (Some(0), _) => Ok(()),
        (Some(code), _) => {
            let kind = Kind::Command(u8::try_from(code).unwrap_or(1));
            Err(Failure::new(kind, format!("exit status {code}")).into())
        }
        (None, signal) => anyhow::bail!("the command was ended by signal {}", signal.unwrap_or(0)),
    }
}
