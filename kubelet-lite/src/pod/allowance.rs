//! Bounds on what the node makes from a pod's spec.
//!
//! A small spec can ask for a lot: a variable may repeat the one before it twice, and any number of files may have
//! the same key of a ConfigMap. So each piece is paid for before it is made, also one that a later piece replaces.

use std::cell::Cell;

/// The bytes that are left for one purpose.
pub struct Allowance {
    left: Cell<usize>,
    refusal: Exceeded,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{what} are over the limit of {limit} bytes; use fewer or smaller ones")]
pub struct Exceeded {
    what: &'static str,
    limit: usize,
}

impl Allowance {
    /// For one container. By default Linux starts no program with more than half of this.
    pub fn of_variables() -> Self {
        Self::new("the container's variables and arguments", 4 << 20)
    }

    /// For one container. A file counts for each variable that is read from it.
    pub fn of_env_files() -> Self {
        Self::new("the files that the container's variables are read from", 64 << 20)
    }

    /// For one mount; Linux's `PATH_MAX`.
    pub fn of_sub_path() -> Self {
        Self::new("its text and its variables", 4096)
    }

    /// For all volumes of a pod. Many of these files are in memory that no limit of the pod covers.
    pub fn of_volume_files() -> Self {
        Self::new(
            "the files of the pod's ConfigMap, Secret, downward API and projected volumes",
            32 << 20,
        )
    }

    fn new(what: &'static str, limit: usize) -> Self {
        Self { left: Cell::new(limit), refusal: Exceeded { what, limit } }
    }

    pub fn spend(&self, bytes: usize) -> Result<(), Exceeded> {
        self.left.set(self.left.get().checked_sub(bytes).ok_or(self.refusal)?);
        Ok(())
    }
}
