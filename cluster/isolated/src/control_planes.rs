//! The start of an isolated cluster: its control planes in the order that their store needs, and then its workers.

use std::collections::BTreeMap;

use anyhow::{anyhow, ensure};
use futures::StreamExt;
use futures::future::LocalBoxFuture;
use futures::stream::FuturesUnordered;
use local::control_planes::IsolatedPlanes;
use local::data_dir;
use run_process::faults::READ_ONLY;

use super::admission;
use super::fleet::Fleet;

/// The outcomes of control planes that have started together, by their numbers. One in neither map still starts.
#[derive(Default)]
struct Started {
    notes: BTreeMap<u32, Vec<String>>,
    failures: BTreeMap<u32, anyhow::Error>,
}

impl Fleet {
    /// Starts the nodes that are not stopped, and returns the notes for the user once they are ready. A minority of
    /// the control planes may fail.
    pub fn start_all(&mut self) -> LocalBoxFuture<'_, anyhow::Result<Vec<String>>> {
        Box::pin(async move {
            let planes = IsolatedPlanes::read(&self.plan.data_dir)?;
            let mut notes = planes.as_ref().map(prepare).transpose()?.unwrap_or_default();
            let all = planes.iter().flat_map(IsolatedPlanes::all);
            let former_stores: Vec<_> = all.map(|plane| (plane, plane.former_stores())).collect();
            let (members, new): (Vec<_>, Vec<_>) =
                (1..=self.roster.control_planes()).partition(|number| self.has_joined(*number));
            // Together, because none is ready without a quorum.
            for number in &members {
                self.launch(*number).await?;
            }
            let started = self.await_majority(&members).await?;
            let is_complete = started.notes.len() == members.len();
            notes.extend(started.notes.into_values().next().unwrap_or_default());
            for (number, failure) in started.failures {
                self.halt(number).await;
                let name = self.roster.name(number);
                let note = format!(
                    "{failure:#}; the cluster runs without it until `coracle node start {name}`"
                );
                notes.push(note.replace('\n', "; "));
            }
            for (plane, before) in former_stores {
                for kept in plane.former_stores().iter().filter(|kept| !before.contains(kept)) {
                    notes.push(format!(
                        "the store of {} is rebuilt from the others; its former files are in {}",
                        plane.name,
                        kept.display()
                    ));
                }
            }
            // No node can join or turn ready then, and the start has to end so that somebody can make room.
            let is_read_only = notes.iter().any(|note| note == READ_ONLY);
            // The store takes one new member at a time, and none while a voter is missing.
            for number in new {
                if is_complete && !is_read_only {
                    self.launch(number).await?;
                    self.announced(number).await?;
                } else {
                    let name = self.roster.name(number);
                    notes.push(format!(
                        "node {name} cannot join yet; `coracle node start {name}` starts it"
                    ));
                }
            }
            if !is_read_only && !self.wanted_workers().is_empty() {
                self.admission()?.await_dns().await;
            }
            notes.extend(self.start_workers(is_read_only).await?);
            Ok(notes)
        })
    }

    /// A majority may take as long as its store needs, and the rest as long as any node after that. Fails once no
    /// majority is left.
    async fn await_majority(&self, members: &[u32]) -> anyhow::Result<Started> {
        let majority = members.len() / 2 + 1;
        let outcome = |number: u32| async move { (number, self.announced(number).await) };
        let mut starting: FuturesUnordered<_> = members.iter().copied().map(outcome).collect();
        let mut started = Started::default();
        loop {
            let next = if started.notes.len() < majority {
                starting.next().await
            } else {
                tokio::time::timeout(admission::TIMEOUT, starting.next()).await.unwrap_or_default()
            };
            match next {
                Some((number, Ok(notes))) => _ = started.notes.insert(number, notes),
                Some((number, Err(failure))) => {
                    if members.len() - started.failures.len() == majority {
                        return Err(failure);
                    }
                    tracing::error!("{failure:#}");
                    started.failures.insert(number, failure);
                }
                None => return Ok(started),
            }
        }
    }

    /// The error names files by their paths on the machine.
    async fn announced(&self, number: u32) -> anyhow::Result<Vec<String>> {
        self.running[&number].process.announced().await.map_err(|error| {
            let mut cause = format!("{error:#}");
            if let Some(all) = self.roster.isolated.as_ref().filter(|_| number > 1) {
                let outside = all.store_directory(&self.plan.data_dir, number);
                let inside = format!("{}/", data_dir::OF_ROOT);
                cause = cause.replace(&inside, &format!("{}/", outside.display()));
            }
            anyhow!("node {}: {cause}", self.roster.name(number))
        })
    }
}

/// Makes the stopped control planes agree on their members and their keys. Returns notes for the user.
fn prepare(planes: &IsolatedPlanes) -> anyhow::Result<Vec<String>> {
    if !planes.is_founded() {
        // The others would outvote the restored store with the old one.
        return planes.set_others_aside();
    }
    ensure!(
        !planes.is_split(),
        "{} was recovered while the other control planes kept their stores, so they would run as two \
         clusters; `coracle server recover --data-dir {}` sets the others' stores aside",
        planes.first.name,
        planes.first.data_dir.display()
    );
    // The others may be a majority with the keys that they have.
    Ok(planes.share_keys().err().iter().map(|error| format!("{error:#}")).collect())
}
