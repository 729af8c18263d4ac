//! The table of parts, and the failure that ends the process.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use apiserver::Part;
use tokio_util::sync::CancellationToken;

use super::Stage;
use crate::host::signals::Signals;

/// A handle of the table.
#[derive(Clone, Default)]
pub struct Supervisor {
    table: Arc<Mutex<Table>>,
    has_failed: CancellationToken,
}

#[derive(Default)]
struct Table {
    /// In the order of their start.
    parts: Vec<Part>,
    /// The first one: later ones are likely to be its consequences.
    failure: Option<String>,
}

impl Supervisor {
    pub fn stage(&self) -> Stage {
        Stage::new(self.clone())
    }

    /// One row for each name. Parts of one name, as the kubelets of hollow nodes, are down while one of them is.
    pub fn parts(&self) -> Vec<Part> {
        let mut rows: Vec<Part> = Vec::new();
        for part in &self.table().parts {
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
        parts.push(Part { name, restarts: 0, down: None });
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
    pub fn down(&self, cause: &str) {
        self.supervisor.table().parts[self.index].down = Some(cause.to_owned());
    }

    pub fn restarted(&self) {
        let part = &mut self.supervisor.table().parts[self.index];
        (part.down, part.restarts) = (None, part.restarts + 1);
    }

    pub fn give_up(&self, failure: String) {
        self.supervisor.table().failure.get_or_insert(failure);
        self.supervisor.has_failed.cancel();
    }
}
