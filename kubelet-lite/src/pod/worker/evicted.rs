//! The memory of a pod's eviction, for the time until the API has its status.
//!
//! An eviction frees the disk before the status is stored, because the store may be on the same full disk.
//! Meanwhile the API calls the pod running, so a record in its directory keeps the next kubelet from
//! starting it again. On a disk without a free block the record is an empty file until there is room.

use std::fs::{self, File};
use std::io;

use base::file;
use serde::{Deserialize, Serialize};

use super::scope::Scope;
use crate::checkpoint::{self, blocking, failed};
use crate::eviction::REASON;
use crate::pod::disruption::Disruption;
use crate::pod::status::PodStatus;
use crate::pod::types::Pod;

/// The message of an eviction whose record is empty.
const DISK_WAS_FULL: &str = "The node was low on resource: ephemeral-storage. ";

#[derive(Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
struct Record {
    message: String,
    is_blameless: bool,
}

#[derive(Default)]
pub struct Evicted {
    is_recalled: bool,
    is_recorded: bool,
    /// The status from before the containers were removed, which has their exit codes.
    last_status: Option<Box<PodStatus>>,
}

impl Evicted {
    /// Resumes an eviction from before a restart, and records a new one. After an error nothing may be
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
            if let Some(eviction) = recall(scope, pod).await? {
                handle.disrupt(eviction);
            }
            self.is_recalled = true;
        }
        if let Some(eviction) = handle.eviction().filter(|_| !self.is_recorded) {
            match Box::pin(record(scope, pod, &eviction)).await {
                Ok(()) => self.is_recorded = true,
                // The eviction goes on, and makes room for the next round's attempt.
                Err(error) => tracing::debug!(%error, "eviction not recorded yet"),
            }
        }
        Ok(())
    }

    /// The status to write for a pod that the API does not know to have failed, given the present one.
    pub fn status(&mut self, present: PodStatus) -> PodStatus {
        PodStatus::clone(self.last_status.get_or_insert_with(|| Box::new(present)))
    }
}

async fn recall(scope: &Scope, pod: &Pod) -> Result<Option<Disruption>, checkpoint::Error> {
    let path = scope.shared.layout.eviction_record(pod.uid());
    let bytes = blocking(move || file::optional(fs::read(&path)).map_err(failed(&path))).await?;
    Ok(bytes.map(|bytes| match serde_json::from_slice(&bytes) {
        Ok(Record { message, is_blameless: true }) => Disruption::by_node(REASON, message, 0),
        Ok(Record { message, is_blameless: false }) => Disruption::at_once(REASON, message),
        Err(_) => Disruption::by_node(REASON, DISK_WAS_FULL.to_owned(), 0),
    }))
}

async fn record(scope: &Scope, pod: &Pod, eviction: &Disruption) -> Result<(), checkpoint::Error> {
    let path = scope.shared.layout.eviction_record(pod.uid());
    let empty = path.clone();
    let mark = move || -> io::Result<()> {
        File::options().create(true).append(true).open(&empty)?;
        file::sync_directory(file::parent(&empty))
    };
    if file::optional(blocking(mark).await).map_err(failed(&path))?.is_none() {
        return Ok(()); // A pod without a directory has never run.
    }
    let message = eviction.failure.message.to_string();
    checkpoint::write(path, &Record { message, is_blameless: eviction.is_blameless }).await
}
