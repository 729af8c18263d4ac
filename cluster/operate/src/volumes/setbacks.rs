//! The volumes that earlier attempts at a backup have failed on.

use std::collections::BTreeMap;
use std::fmt;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Setback {
    /// It was read as if nobody wrote to it, and somebody did. The next attempt has it copied.
    Changed,
    /// It is saved, and the backup is incomplete all the same.
    Flawed(Flaw),
    /// It is left out, and the backup is incomplete for this reason.
    Failed(String),
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Flaw {
    pub reason: String,
    pub skips_hooks: bool,
    /// True if it is read while its pods run.
    pub skips_pause: bool,
}

/// The error of an attempt that can be repeated, by the names of the volumes' directories.
///
/// A backup begins with its manifest, which has to name all that it lacks. So a volume that fails halfway ends the attempt.
/// Each attempt moves a volume further down [`Setback`], or skips more for it, so they come to an end.
#[derive(Clone, Debug, Default, thiserror::Error)]
pub struct Setbacks(pub(super) BTreeMap<String, Setback>);

impl Setbacks {
    pub fn extend(&mut self, later: &Self) {
        self.0.extend(later.0.clone());
    }
}

impl fmt::Display for Setbacks {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let describe = |(name, setback): (&String, &Setback)| match setback {
            Setback::Changed => format!("{name} has changed while it was read"),
            Setback::Flawed(Flaw { reason, .. }) | Setback::Failed(reason) => reason.clone(),
        };
        f.write_str(&self.0.iter().map(describe).collect::<Vec<_>>().join("; "))
    }
}
