//! Damping of proposals: stabilization windows, rate policies, and the replica bounds.

use std::time::Duration;

use super::object::{Behavior, Rules, Spec};

/// Default of `scaleDown.stabilizationWindowSeconds`.
const DOWN_WINDOW: i64 = 300;
/// The longest window or period that the API accepts.
const RETENTION: Duration = Duration::from_secs(3600);

/// Reason and message of a condition.
pub type Cause = (&'static str, &'static str);

const TOO_FAST_UP: Cause =
    ("ScaleUpLimit", "the desired replica count is increasing faster than the maximum scale rate");
const TOO_FAST_DOWN: Cause = (
    "ScaleDownLimit",
    "the desired replica count is decreasing faster than the maximum scale rate",
);
const TOO_MANY: Cause =
    ("TooManyReplicas", "the desired replica count is more than the maximum replica count");
const TOO_FEW: Cause =
    ("TooFewReplicas", "the desired replica count is less than the minimum replica count");

/// Recent proposals and changes of size, by monotonic time.
#[derive(Clone, Default)]
pub struct History {
    proposals: Vec<(Duration, i64)>,
    changes: Vec<(Duration, i64)>,
}

impl History {
    pub fn record_change(&mut self, change: i64, now: Duration) {
        record(&mut self.changes, change, now);
    }

    /// Records the proposal, and follows it only as far as all proposals of the window agree.
    pub fn stabilize(
        &mut self,
        behavior: Option<&Behavior>,
        current: i64,
        proposal: i64,
        now: Duration,
    ) -> i64 {
        if self.proposals.is_empty() {
            // Keeps a restart from scaling down at once.
            record(&mut self.proposals, current, now);
        }
        record(&mut self.proposals, proposal, now);
        let up = behavior.and_then(|all| all.scale_up.stabilization_window_seconds);
        let down = behavior.and_then(|all| all.scale_down.stabilization_window_seconds);
        let lowest = recent(&self.proposals, up.unwrap_or(0), now).fold(proposal, i64::min);
        let highest =
            recent(&self.proposals, down.unwrap_or(DOWN_WINDOW), now).fold(proposal, i64::max);
        current.clamp(lowest, highest)
    }

    /// The allowed size nearest to `desired`, with the limit that applied.
    pub fn limit(
        &self,
        spec: &Spec,
        current: i64,
        desired: i64,
        now: Duration,
    ) -> (i64, Option<Cause>) {
        let (floor, ceiling) = match &spec.behavior {
            None => (0, (2 * current).max(4)),
            Some(rules) => (
                current - self.step(&rules.scale_down, -1, current, now),
                current + self.step(&rules.scale_up, 1, current, now),
            ),
        };
        match desired.clamp(floor, ceiling) {
            paced if paced >= spec.max_replicas && desired > spec.max_replicas => {
                (spec.max_replicas, Some(TOO_MANY))
            }
            paced if paced < spec.min_replicas => (spec.min_replicas, Some(TOO_FEW)),
            paced if paced < desired => (paced, Some(TOO_FAST_UP)),
            paced if paced > desired => (paced, Some(TOO_FAST_DOWN)),
            paced => (paced, None),
        }
    }

    /// The largest step that the policies allow now, in the direction of `sign`.
    fn step(&self, rules: &Rules, sign: i64, current: i64, now: Duration) -> i64 {
        let steps = rules.policies.iter().map(|policy| {
            let changed: i64 = recent(&self.changes, policy.period_seconds, now).sum();
            let allowed = if policy.type_ == "Percent" {
                (current - changed).saturating_mul(policy.value).saturating_add(99) / 100
            } else {
                policy.value
            };
            (allowed - sign * changed).max(0)
        });
        match rules.select_policy.as_deref() {
            Some("Disabled") => 0,
            Some("Min") => steps.min().unwrap_or(0),
            _ => steps.max().unwrap_or(0),
        }
    }
}

fn record(series: &mut Vec<(Duration, i64)>, value: i64, now: Duration) {
    series.retain(|(at, _)| now.saturating_sub(*at) < RETENTION);
    series.push((now, value));
}

fn recent(series: &[(Duration, i64)], seconds: i64, now: Duration) -> impl Iterator<Item = i64> {
    series
        .iter()
        .filter(move |(at, _)| now.saturating_sub(*at) < base::time::seconds(seconds))
        .map(|(_, value)| *value)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn scaling_down_waits_for_the_window() {
        let mut history = History::default();
        for (second, proposal, expected) in [(0, 1, 5), (100, 3, 5), (300, 1, 3), (310, 9, 9)] {
            assert_eq!(history.stabilize(None, 5, proposal, Duration::from_secs(second)), expected);
        }
    }

    #[test]
    fn policies_count_the_changes_of_their_period() {
        let policies = json!([
            {"type": "Pods", "value": 4, "periodSeconds": 60},
            {"type": "Percent", "value": 50, "periodSeconds": 60},
        ]);
        let behavior = json!({
            "scaleUp": {"policies": policies},
            "scaleDown": {"policies": policies, "selectPolicy": "Min"},
        });
        let behavior = serde_json::from_value(behavior).unwrap();
        let spec = Spec { behavior, min_replicas: 1, max_replicas: 17, ..Spec::default() };
        let mut history = History::default();
        history.record_change(2, Duration::ZERO);
        for (second, desired, expected) in [
            (30, 99, (15, Some(TOO_FAST_UP))),
            (60, 99, (17, Some(TOO_MANY))),
            (60, 0, (8, Some(TOO_FAST_DOWN))),
            (60, 13, (13, None)),
        ] {
            assert_eq!(history.limit(&spec, 12, desired, Duration::from_secs(second)), expected);
        }
    }
}
