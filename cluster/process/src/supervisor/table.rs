//! The table of parts, and the failure that ends the process.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use apiserver::Part;
use jiff::Timestamp;
use kubelet_lite::built_in::{Ended, Run};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::Stage;
use crate::host::signals::Signals;

/// A handle of the table.
#[derive(Clone, Default)]
pub struct Supervisor {
    table: Arc<Mutex<Table>>,
    has_failed: CancellationToken,
    changed: watch::Sender<()>,
}

#[derive(Default)]
struct Table {
    /// In the order of their start.
    parts: Vec<Entry>,
    /// The first one: later ones are likely to be its consequences.
    failure: Option<String>,
}

struct Entry {
    /// Counts only the restarts that nobody asked for.
    part: Part,
    run: Run,
    phase: Phase,
}

enum Phase {
    /// With the token that ends this run, unless the part is vital.
    Running(Option<CancellationToken>),
    AskedToRestart,
    /// Before a run, or after its stage has stopped.
    Idle,
    /// A job that has come to its end.
    Finished,
}

/// The parts of one name, as their pod shows them.
pub struct Condition {
    /// The run of a part that is down, or else of the first.
    pub run: Run,
    pub is_running: bool,
    pub has_finished_job: bool,
}

impl Supervisor {
    pub fn stage(&self) -> Stage {
        Stage::new(self.clone())
    }

    /// One row for each name. Parts of one name, as the kubelets of hollow nodes, are down while one of them is.
    pub fn parts(&self) -> Vec<Part> {
        let mut rows: Vec<Part> = Vec::new();
        for Entry { part, .. } in &self.table().parts {
            match rows.iter_mut().find(|row| row.name == part.name) {
                Some(row) => {
                    row.restarts += part.restarts;
                    row.down = row.down.take().or_else(|| part.down.clone());
                }
                None => rows.push(part.clone()),
            }
        }
        rows
    }

    /// [`Self::parts`] for an apiserver's configuration.
    pub fn health(&self) -> apiserver::Parts {
        let supervisor = self.clone();
        Arc::new(move || supervisor.parts())
    }

    /// `None` if no part of that name was started, or all were jobs that have finished.
    pub fn condition(&self, name: &str) -> Option<Condition> {
        let table = self.table();
        let named = table.parts.iter().filter(|entry| entry.part.name == name);
        let (finished, live): (Vec<&Entry>, Vec<&Entry>) =
            named.partition(|entry| matches!(entry.phase, Phase::Finished));
        let shown = live.iter().find(|entry| entry.run.is_down).or(live.first())?;
        Some(Condition {
            run: shown.run.clone(),
            is_running: live.iter().all(|entry| matches!(entry.phase, Phase::Running(_))),
            has_finished_job: !finished.is_empty(),
        })
    }

    /// Ends the run of each part of that name that is not vital, and starts the next without a pause.
    pub fn restart(&self, name: &str) {
        for entry in self.table().parts.iter_mut().filter(|entry| entry.part.name == name) {
            if let Phase::Running(Some(attempt)) = &entry.phase {
                attempt.cancel();
                entry.phase = Phase::AskedToRestart;
            }
        }
        self.mark_changed();
    }

    /// Marked as changed whenever a [`Condition`] may have, and by [`Self::mark_changed`].
    pub fn changes(&self) -> watch::Receiver<()> {
        self.changed.subscribe()
    }

    pub fn mark_changed(&self) {
        self.changed.send_replace(());
    }

    /// Waits until a part is given up. The caller stops the others, and ends the process with this error.
    pub async fn failed(&self) -> anyhow::Error {
        self.has_failed.cancelled().await;
        anyhow::Error::msg(self.table().failure.clone().unwrap_or_default())
    }

    /// Waits for a signal or for a part to be given up, and then runs `stop`, which a second signal cuts short. `remark`
    /// is logged with the signal.
    pub async fn run(
        &self,
        signals: &mut Signals,
        remark: &str,
        stop: impl Future<Output = ()>,
    ) -> anyhow::Result<()> {
        let outcome = tokio::select! {
            signal = signals.next() => {
                tracing::info!("received {signal}: stopping; {remark}");
                Ok(())
            }
            failure = self.failed() => Err(failure),
        };
        tokio::select! {
            () = stop => outcome,
            signal = signals.next() => anyhow::bail!("stopped at once by a second {signal}"),
        }
    }

    pub(super) fn add(&self, name: &'static str) -> Row {
        let parts = &mut self.table().parts;
        let part = Part { name, restarts: 0, down: None };
        let run = Run { started: Timestamp::now(), ..Run::default() };
        parts.push(Entry { part, run, phase: Phase::Idle });
        Row { supervisor: self.clone(), index: parts.len() - 1 }
    }

    fn table(&self) -> MutexGuard<'_, Table> {
        self.table.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The handle with which a part's task writes its row.
pub(super) struct Row {
    supervisor: Supervisor,
    index: usize,
}

impl Row {
    /// `attempt` ends the run that begins, for a restart that is asked for.
    pub fn running(&self, attempt: Option<CancellationToken>) {
        self.update(|entry| entry.phase = Phase::Running(attempt));
    }

    /// Records the end of a run. True if a restart was asked for.
    pub fn ended(&self) -> bool {
        let phase = self.update(|entry| std::mem::replace(&mut entry.phase, Phase::Idle));
        matches!(phase, Phase::AskedToRestart)
    }

    pub fn finished(&self) {
        self.update(|entry| entry.phase = Phase::Finished);
    }

    pub fn down(&self, cause: &str) {
        self.update(|Entry { part, run, .. }| {
            part.down = Some(cause.to_owned());
            run.former = Some(end_of(run, part.down.clone()));
            run.is_down = true;
        });
    }

    pub fn restarted(&self) {
        self.update(|Entry { part, run, .. }| {
            match part.down.take() {
                Some(_) => part.restarts += 1,
                None => run.former = Some(end_of(run, None)),
            }
            run.restarts += 1;
            (run.started, run.is_down) = (Timestamp::now(), false);
        });
    }

    fn update<T>(&self, change: impl FnOnce(&mut Entry) -> T) -> T {
        let outcome = change(&mut self.supervisor.table().parts[self.index]);
        self.supervisor.mark_changed();
        outcome
    }

    pub fn give_up(&self, failure: String) {
        self.supervisor.table().failure.get_or_insert(failure);
        self.supervisor.has_failed.cancel();
    }
}

fn end_of(run: &Run, failure: Option<String>) -> Ended {
    Ended { started: run.started, finished: Timestamp::now(), failure }
}
