//! The limit that a stop puts on the grace periods of pods.

use std::time::Duration;

use anyhow::Context;
use kubelet_lite::shutdown::Stage;
use serde::{Deserialize, Serialize};

const VARIABLE: &str = "CORACLE_GRACE_PERIOD";
/// With the time of critical pods, this is below systemd's usual 90 seconds.
const DEFAULT_SECONDS: u16 = 60;
/// Critical pods get this much of the default, and the same share of a longer limit.
const CRITICAL_SECONDS: u16 = 10;

/// The most seconds that a pod gets. One with a shorter grace period gets only that.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize)]
pub struct Grace(pub u16);

impl Grace {
    /// No hooks, and no wait.
    pub const NONE: Self = Self(0);

    /// The limit of a stop that names none.
    pub fn from_environment() -> anyhow::Result<Self> {
        let Some(text) = std::env::var_os(VARIABLE) else { return Ok(Self(DEFAULT_SECONDS)) };
        let seconds = text.to_str().and_then(|text| text.parse().ok());
        seconds.map(Self).with_context(|| {
            format!("${VARIABLE} is {text:?}; give a number of seconds from 0 to {}", u16::MAX)
        })
    }

    /// Critical pods come last, because others may need them to end.
    pub(super) fn stages(self) -> [Stage; 2] {
        let share = self.0 / (DEFAULT_SECONDS / CRITICAL_SECONDS);
        [
            Stage { has_critical: false, max_grace_seconds: self.0 },
            Stage {
                has_critical: true,
                max_grace_seconds: share.max(CRITICAL_SECONDS).min(self.0),
            },
        ]
    }

    pub(super) fn timeout(self) -> Duration {
        self.stages().into_iter().map(Stage::timeout).sum()
    }
}

// The flags of the commands that stop pods. A doc comment would become their help text.
#[derive(Clone, Copy, Debug, clap::Args)]
pub struct GraceFlags {
    /// Skip the pods' hooks and grace periods; also hurries a stop that is under way
    #[arg(long)]
    now: bool,
    /// Longest grace period that a pod gets [default: 60]
    #[arg(long, value_name = "SECONDS", env = VARIABLE)]
    grace_period: Option<u16>,
}

impl GraceFlags {
    /// `None` leaves the limit to the process that stops the pods.
    pub fn limit(self) -> Option<Grace> {
        if self.now { Some(Grace::NONE) } else { self.grace_period.map(Grace) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn critical_pods_get_a_share_that_never_exceeds_the_limit() {
        for (limit, critical) in [(3, 3), (30, 10), (60, 10), (600, 100)] {
            let seconds = Grace(limit).stages().map(|stage| stage.max_grace_seconds);
            assert_eq!(seconds, [limit, critical]);
        }
    }
}
