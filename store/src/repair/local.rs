//! Copies of values in the member's log and snapshot.

use std::io;
use std::sync::Arc;

use openraft::EntryPayload;

use crate::command::{Command, Envelope};
use crate::disk::lacks_resources;
use crate::published::Published;
use crate::raft::log::{LogStore, Scanned};
use crate::raft::types::{Entry, Proposal};
use crate::snapshot::{self, SnapshotDir};
use crate::types::{RequestOp, Txn};
use crate::values::{Copies, Source, Wanted};

struct Files {
    log: LogStore,
    snapshots: SnapshotDir,
    published: Arc<Published>,
}

/// Has the values of `published` repaired from these files, until the result is dropped.
pub(crate) fn attach(
    published: &Arc<Published>,
    log: &LogStore,
    snapshots: &SnapshotDir,
) -> Arc<dyn Copies> {
    let files: Arc<dyn Copies> = Arc::new(Files {
        log: log.clone(),
        snapshots: snapshots.clone(),
        published: Arc::clone(published),
    });
    published.values.repair_from(&files);
    files
}

impl Copies for Files {
    fn offer(&self, wanted: &mut Wanted) -> io::Result<()> {
        let (mut next, mut is_whole) = (0, true);
        // The log comes first: what is purged meanwhile is in the snapshot by then.
        while !wanted.is_empty()
            && let Some(Scanned { entries, after }) = self.log.scan(next)
        {
            is_whole &= entries.is_ok();
            let entries = match entries {
                Ok(entries) => entries,
                Err(error) if lacks_resources(&error) => return Err(error),
                Err(_) => self.log.salvage(next..after),
            };
            entries.into_iter().for_each(|entry| offer_entry(entry, wanted));
            next = after;
        }
        for path in self.snapshots.received()? {
            if !wanted.is_empty() {
                snapshot::salvage(&path, |value| wanted.offer(value, Source::Snapshot))?;
            }
        }
        for path in self.snapshots.paths() {
            if !wanted.is_empty() {
                is_whole &=
                    snapshot::salvage(&path, |value| wanted.offer(value, Source::Snapshot))?;
            }
        }
        if !is_whole {
            self.published.space.scrub_due.notify_one();
        }
        Ok(())
    }
}

fn offer_entry(entry: Entry, wanted: &mut Wanted) {
    let EntryPayload::Normal(Proposal(encoded)) = entry.payload else { return };
    match Envelope::decode(encoded).map(|envelope| envelope.command) {
        Ok(Command::Put(put)) => wanted.offer(&put.value, Source::Log),
        Ok(Command::Txn(txn) | Command::Cleanup(txn)) => offer_puts(&txn, wanted),
        _ => {}
    }
}

fn offer_puts(txn: &Txn, wanted: &mut Wanted) {
    for op in txn.success.iter().chain(&txn.failure) {
        match op {
            RequestOp::Put(put) => wanted.offer(&put.value, Source::Log),
            RequestOp::Txn(nested) => offer_puts(nested, wanted),
            RequestOp::Range(_) | RequestOp::DeleteRange(_) => {}
        }
    }
}
