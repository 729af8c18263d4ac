//! Conflicts of an apply with other managers.

use std::fmt;

use base::order::Order;

use super::entry::{Entry, Operation};
use objects::validation::quote;

/// Fields that other managers own and that would change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Conflicts {
    /// Sorted by manager.
    managers: Vec<Conflict>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Conflict {
    /// `"hpa" with subresource "scale" using apps/v1`
    manager: String,
    paths: Vec<String>,
}

impl Conflicts {
    /// The conflicts with these entries, which have only the fields in conflict.
    pub(super) fn with(mut entries: Vec<Entry<'_>>) -> Self {
        entries.order_by_key(Entry::identifier);
        let conflict = |entry: &Entry<'_>| Conflict {
            manager: manager_text(entry),
            paths: entry.fields.paths(),
        };
        Self { managers: entries.iter().map(conflict).collect() }
    }

    /// Text about the manager, and path of each field in conflict.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.managers
            .iter()
            .flat_map(|conflict| conflict.paths.iter().map(|path| (&*conflict.manager, &**path)))
    }
}

/// Versions are of interest for updates only: appliers own their fields whatever the version.
fn manager_text(entry: &Entry<'_>) -> String {
    let mut text = quote(&entry.manager);
    if !entry.subresource.is_empty() {
        text.push_str(&format!(" with subresource {}", quote(&entry.subresource)));
    }
    if entry.operation == Operation::Update {
        text.push_str(&format!(" using {}", entry.api_version));
    }
    text
}

impl fmt::Display for Conflicts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let count = self.iter().count();
        if let (Some((manager, path)), 1) = (self.iter().next(), count) {
            return write!(f, "Apply failed with 1 conflict: conflict with {manager}: {path}");
        }
        write!(f, "Apply failed with {count} conflicts: ")?;
        let lines = self.managers.iter().map(|conflict| {
            format!("conflicts with {}:\n- {}", conflict.manager, conflict.paths.join("\n- "))
        });
        f.write_str(&lines.collect::<Vec<_>>().join("\n"))
    }
}
