//! The version of Kubernetes that this process acts as, and the feature gates that follow from it.
//!
//! As upstream's, the choice holds for the whole process, and is made before anything is served.

use std::sync::LazyLock;
use std::sync::atomic::{AtomicU32, Ordering};

use crate::tables::{FEATURE_GATES, rows};

/// Earlier versions that can be emulated, as upstream.
const EMULATED: u32 = 3;

static CURRENT: AtomicU32 = AtomicU32::new(Minor::NEWEST.0);

/// A minor version that Coracle can be.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Minor(u32);

impl Minor {
    pub const NEWEST: Self = Self(crate::minor!());
    pub const OLDEST: Self = Self(crate::minor!() - EMULATED);
    /// Number of all of them.
    pub const COUNT: usize = EMULATED as usize + 1;

    pub fn new(number: u32) -> Option<Self> {
        (Self::OLDEST.0..=Self::NEWEST.0).contains(&number).then_some(Self(number))
    }

    pub fn current() -> Self {
        Self(CURRENT.load(Ordering::Relaxed))
    }

    pub fn emulate(self) {
        CURRENT.store(self.0, Ordering::Relaxed);
    }

    pub fn number(self) -> u32 {
        self.0
    }

    /// From 0 for the oldest.
    pub fn index(self) -> usize {
        (self.0 - Self::OLDEST.0) as usize
    }

    /// Charts and clients compare this one, so it has the emulated version too.
    pub fn git_version(self) -> String {
        format!("v{self}.0+coracle")
    }

    /// The gate's default; `None` if this version does not have it.
    pub fn gate(self, name: &str) -> Option<bool> {
        static GATES: LazyLock<Vec<Vec<&str>>> = LazyLock::new(|| rows(FEATURE_GATES).collect());
        let row = &GATES[GATES.binary_search_by_key(&name, |row| row[0]).ok()?];
        row[1 + self.index()].parse().ok()
    }
}

impl std::fmt::Display for Minor {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "1.{}", self.0)
    }
}

impl std::str::FromStr for Minor {
    type Err = String;

    /// Takes the spellings of upstream's flag and of `setup-envtest` too. The patch version does not count.
    fn from_str(text: &str) -> Result<Self, String> {
        if text == "latest" {
            return Ok(Self::NEWEST);
        }
        minor_of(text.trim_start_matches("kube=")).and_then(Self::new).ok_or_else(|| {
            format!(
                "Coracle can be Kubernetes {} to {}, and not {text}",
                Self::OLDEST,
                Self::NEWEST
            )
        })
    }
}

/// The 34 of `v1.34.2`.
pub fn minor_of(version: &str) -> Option<u32> {
    let rest = version.trim_start_matches('v').strip_prefix("1.")?;
    rest.split(['.', '-', '+', '!']).next()?.parse().ok()
}

/// True if the gate is on in the current version.
pub fn is_enabled(gate: &str) -> bool {
    debug_assert!(Minor::NEWEST.gate(gate).is_some(), "there is no gate {gate}");
    Minor::current().gate(gate) == Some(true)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_version_is_read_in_each_spelling_and_another_is_named() {
        let oldest = Minor::OLDEST;
        for form in ["N", "vN.2", "N.x", "N.x!", "kube=N"] {
            assert_eq!(form.replace('N', &oldest.to_string()).parse(), Ok(oldest), "{form}");
        }
        for text in ["1.20", "2.37", "1.99", "", "new"] {
            assert!(text.parse::<Minor>().is_err_and(|refusal| refusal.ends_with(text)));
        }
    }

    #[test]
    fn each_gate_has_a_default_for_each_version() {
        for row in rows(FEATURE_GATES) {
            assert_eq!(row.len(), 1 + Minor::COUNT, "{row:?}");
            assert!(Minor::NEWEST.gate(row[0]).is_some(), "{row:?}");
        }
    }
}
