//! The memory of a pod's eviction or shutdown, for the time until the API has its status.
//!
//! An eviction frees the disk before the status is stored, because the store may be on the same full disk.
//! Meanwhile the API calls the pod running, so a record in its directory keeps the next kubelet from
//! starting it again. On a disk without a free block the record is an empty file until there is room.
//!
//! At a shutdown the API server may be down already. An empty file then keeps the next kubelet from judging a task
//! by its exit codes.

use std::fs::{self, File};
use std::io;
use std::path::PathBuf;

use base::file;
use serde::{Deserialize, Serialize};

use super::scope::Scope;
use crate::checkpoint::{self, blocking, failed};
use crate::eviction::REASON;
use crate::pod::actual::Actual;
use crate::pod::disruption::Disruption;
use crate::pod::status::PodStatus;
use crate::pod::types::{Pod, RestartPolicy};
use crate::pod::{plan, runs};

/// The message of an eviction whose record is empty.
const DISK_WAS_FULL: &str = "The node was low on resource: ephemeral-storage. ";

#[derive(Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
struct Record {
    message: String,
    is_blameless: bool,
}

#[derive(Default)]
pub struct Disrupted {
    is_recalled: bool,
    /// The reason of the disruption that is recorded. A later one may replace it.
    recorded: Option<&'static str>,
    /// The status from before the containers were removed, which has their exit codes.
    last_status: Option<Box<PodStatus>>,
}

impl Disrupted {
    /// Resumes a disruption from before a restart, and records a new one. After an error nothing may be
    /// started.
    pub async fn follow(&mut self, scope: &Scope, pod: &Pod) -> Result<(), checkpoint::Error> {
        let Scope { shared, handle } = scope;
        if pod.status.is_terminal()
            || handle.is_gone()
            || shared.provider.disk(&shared.layout).is_none()
        {
            return Ok(());
        }
        if !self.is_recalled {
            if let Some(disruption) = recall(scope, pod).await? {
                handle.disrupt(disruption);
            }
            self.is_recalled = true;
        }
        if let Some(disruption) =
            handle.disruption().filter(|one| self.recorded != Some(one.failure.reason))
        {
            match Box::pin(record(scope, pod, &disruption)).await {
                Ok(()) => self.recorded = Some(disruption.failure.reason),
                // An eviction goes on, and makes room for the next round's attempt.
                Err(error) => tracing::debug!(%error, "disruption not recorded yet"),
            }
        }
        Ok(())
    }

    /// The status to write for a pod that the API does not know to have failed, given the present one.
    pub fn status(&mut self, present: PodStatus) -> PodStatus {
        PodStatus::clone(self.last_status.get_or_insert_with(|| Box::new(present)))
    }
}

/// Completes `actual` with the [`runs`] that the runtime has forgotten, and fails a task that cannot go on. After an
/// error nothing may be started.
pub async fn recall_runs(
    Scope { shared, handle }: &Scope,
    pod: &Pod,
    actual: &mut Actual,
) -> Result<(), checkpoint::Error> {
    let has_ended = pod.status.is_terminal() || handle.is_gone() || handle.discards_containers();
    if has_ended || pod.is_static || shared.provider.disk(&shared.layout).is_none() {
        return Ok(());
    }
    let known = Box::pin(runs::recall(&shared.layout, pod, actual)).await?;
    let must_fail = runs::restore(pod, actual, &known);
    // A deletion and a deadline end the pod too, for reasons of their own.
    let deadline = pod.status.start_time.and_then(|start| plan::deadline(pod, start));
    let is_overdue = deadline.is_some_and(|deadline| deadline <= shared.now());
    if must_fail && !pod.is_deleted() && !is_overdue && handle.disruption().is_none() {
        handle.disrupt(Disruption::by_lost_sandbox());
    }
    Ok(())
}

async fn recall(scope: &Scope, pod: &Pod) -> Result<Option<Disruption>, checkpoint::Error> {
    let path = scope.shared.layout.eviction_record(pod.uid());
    let bytes = read(path).await?;
    if bytes.is_none() && is_task(pod) {
        let mark = read(scope.shared.layout.shutdown_record(pod.uid())).await?;
        return Ok(mark.map(|_| Disruption::by_shutdown(0)));
    }
    Ok(bytes.map(|bytes| match serde_json::from_slice(&bytes) {
        Ok(Record { message, is_blameless: true }) => Disruption::by_node(REASON, message, 0),
        Ok(Record { message, is_blameless: false }) => Disruption::at_once(REASON, message),
        Err(_) => Disruption::by_node(REASON, DISK_WAS_FULL.to_owned(), 0),
    }))
}

async fn record(
    scope: &Scope,
    pod: &Pod,
    disruption: &Disruption,
) -> Result<(), checkpoint::Error> {
    let layout = &scope.shared.layout;
    let path = layout.eviction_record(pod.uid());
    if disruption.is_shutdown() && is_task(pod) {
        create(layout.shutdown_record(pod.uid())).await?;
    } else if disruption.is_eviction() && create(path.clone()).await? {
        let message = disruption.failure.message.to_string();
        checkpoint::write(path, &Record { message, is_blameless: disruption.is_blameless }).await?;
    }
    Ok(())
}

/// No other pod can pass for complete. A static pod has to run again, since nothing would replace it.
pub fn is_task(pod: &Pod) -> bool {
    pod.spec.restart_policy != RestartPolicy::Always && !pod.is_static
}

async fn read(path: PathBuf) -> Result<Option<Vec<u8>>, checkpoint::Error> {
    blocking(move || file::optional(fs::read(&path)).map_err(failed(&path))).await
}

/// Makes an empty file unless there is one. False for a pod without a directory, which has never run.
async fn create(path: PathBuf) -> Result<bool, checkpoint::Error> {
    let empty = path.clone();
    let mark = move || -> io::Result<()> {
        File::options().create(true).append(true).open(&empty)?;
        file::sync_directory(file::parent(&empty))
    };
    Ok(file::optional(blocking(mark).await).map_err(failed(&path))?.is_some())
}
