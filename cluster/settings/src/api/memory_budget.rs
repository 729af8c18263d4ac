//! The flag `--memory-budget`.

use base::memory::Budget;

use crate::declaration::Declared;

#[derive(Clone, Copy, Debug, Declared)]
pub struct MemoryBudget {
    /// Memory for caches of stored data, such as 32MiB; it does not limit the process [default: an
    /// eighth of the cgroup's limit or of the host's memory, from 8MiB to 48MiB]
    #[arg(long, value_name = "SIZE", env = "CORACLE_MEMORY_BUDGET")]
    #[setting(scope = EachNode, topic = Store, value_type = IntegerOrText)]
    memory_budget: Option<Budget>,
}

impl MemoryBudget {
    pub fn get(self) -> Budget {
        self.memory_budget.unwrap_or_default()
    }

    /// Logs a budget that the process cannot afford.
    pub fn warn_of_excess(self) {
        if let Some(warning) = self.get().excess(base::memory::limit_bytes()) {
            tracing::warn!("{warning}");
        }
    }
}
