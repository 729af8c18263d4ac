//! Switches and retirements that are due, but would lock out whoever has not followed the step before.
//!
//! A round sees only files, so it holds such a step, and leaves it to a caller that can ask nodes and servers.

use std::path::Path;

use time::{Duration, OffsetDateTime};

use super::lock::Lock;
use super::phase::{Phase, Step};
use super::rollover::Rollover;
use crate::cluster::{AuthorityKind, Settings, Validity};
use crate::error::Error;

/// No step is held this close to the end of the signing CA, which would lock out all nodes.
const EXPIRY_MARGIN: Duration = Duration::days(7);

/// A due step that a round has not taken.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HeldStep {
    pub kind: AuthorityKind,
    pub step: Step,
    /// The phase in which the step is due. Any other means that a command has intervened.
    phase: Phase,
    /// The time from which a round takes the step itself.
    pub(super) deadline: OffsetDateTime,
}

impl HeldStep {
    /// `None` if a round may take the due `step` at `now`.
    pub(super) fn new(
        kind: AuthorityKind,
        step: Step,
        rollover: &Rollover<'_>,
        now: OffsetDateTime,
    ) -> Option<Self> {
        let last_moment = last_moment(&rollover.validity());
        let deadline = match step {
            Step::Announce => return None,
            Step::Switch => last_moment,
            // The retirement of expired authorities locks nobody out.
            Step::Retire => last_moment.min(rollover.end_of_others()?),
        };
        (now < deadline).then_some(Self { kind, step, phase: rollover.phase(), deadline })
    }

    /// Takes the step, for a caller that knows that all have followed. The next round issues the leaves.
    /// Returns false if a command has intervened.
    pub fn take(&self, directory: &Path, now: OffsetDateTime) -> Result<bool, Error> {
        let (Phase::Announced { pace, .. } | Phase::Switched { pace, .. }) = self.phase else {
            return Ok(false);
        };
        let _lock = Lock::take(directory)?;
        // Neither step generates a key or a certificate.
        let settings = Settings::default();
        let rollover = Rollover::read(directory, self.kind, &settings, now)?;
        let Some(rollover) = rollover.filter(|rollover| rollover.phase() == self.phase) else {
            return Ok(false);
        };
        rollover.take(self.step, pace, now)?;
        Ok(true)
    }
}

/// A short-lived CA has a twentieth of its lifetime as the margin.
fn last_moment(validity: &Validity) -> OffsetDateTime {
    let lifetime = validity.not_after - validity.not_before;
    validity.not_after - EXPIRY_MARGIN.min(lifetime / 20)
}
