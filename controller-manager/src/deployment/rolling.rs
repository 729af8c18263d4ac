//! RollingUpdate strategy: one step of the rollout.

use super::bounds::max_unavailable;
use super::draft::{Draft, sum, to_count, total};
use super::sets::Sets;
use crate::objects::Deployment;

/// Scales the current ReplicaSet up or, if it cannot grow now, the old ones down. The current one
/// must exist.
pub fn step(deployment: &Deployment, sets: &mut Sets) {
    if !scale_up_new(deployment, sets) {
        scale_down_old(deployment, sets);
    }
}

fn scale_up_new(deployment: &Deployment, sets: &mut Sets) -> bool {
    let size = sets.new_size(deployment);
    let Some(new) = &mut sets.new else { return false };
    let desired = deployment.replicas();
    match new.replicas.cmp(&desired) {
        std::cmp::Ordering::Equal => false,
        std::cmp::Ordering::Greater => new.scale(desired, deployment),
        std::cmp::Ordering::Less if size == new.replicas => false,
        std::cmp::Ordering::Less => new.scale(size, deployment),
    }
}

/// Scales the old ReplicaSets down as far as `maxUnavailable` allows: first by their unavailable
/// Pods, then by available ones.
fn scale_down_old(deployment: &Deployment, sets: &mut Sets) {
    let Some(new) = &sets.new else { return };
    let min_available = i64::from(deployment.replicas()) - i64::from(max_unavailable(deployment));
    let new_unavailable = i64::from(new.replicas) - i64::from(new.available());
    let spare = total(sets.all()) - min_available - new_unavailable;
    if total(&sets.old) == 0 || spare <= 0 {
        return;
    }
    take(deployment, &mut sets.old, spare, |draft| {
        draft.replicas.saturating_sub(draft.available())
    });
    // A status may still count Pods that an earlier step has given up.
    let staying = sum(sets.all(), |draft| draft.available().min(draft.replicas));
    take(deployment, &mut sets.old, staying - min_available, |draft| draft.replicas);
}

/// Removes at most `spare` of the `removable` Pods, from the oldest ReplicaSet on.
fn take(deployment: &Deployment, old: &mut [Draft], mut spare: i64, removable: fn(&Draft) -> i32) {
    for draft in old {
        let taken = to_count(spare).min(removable(draft));
        if taken > 0 {
            draft.scale(draft.replicas - taken, deployment);
            spare -= i64::from(taken);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::deployment::plan::tests::{deployment, set};
    use std::sync::Arc;

    /// `(desired, surge, unavailable)`, `(replicas, available)` of the new and of the old
    /// ReplicaSet, then the replicas that both are scaled to.
    type Row = ((i32, i32, i32), (i32, i32), (i32, i32), (i32, i32));

    #[test]
    fn steps_within_the_bounds() {
        const MAX: i32 = i32::MAX;
        let rows: [Row; 13] = [
            // Surge first, then wait for availability.
            ((10, 2, 2), (0, 0), (10, 10), (2, 10)),
            ((10, 2, 2), (2, 0), (10, 10), (2, 8)),
            ((10, 2, 2), (2, 0), (8, 8), (4, 8)),
            ((10, 2, 2), (4, 0), (8, 8), (4, 8)),
            ((10, 2, 2), (4, 4), (8, 8), (4, 4)),
            // The old status lags behind the last step.
            ((6, 1, 1), (2, 1), (5, 6), (2, 4)),
            // Without surge, the old ReplicaSet shrinks first.
            ((3, 0, 1), (0, 0), (3, 3), (0, 2)),
            ((3, 0, 1), (0, 0), (2, 2), (1, 2)),
            // Unavailable old Pods go first and do not count as spare.
            ((10, 0, 2), (0, 0), (10, 8), (0, 8)),
            // The Deployment was scaled down.
            ((2, 1, 0), (5, 5), (0, 0), (2, 0)),
            // The rollout is complete.
            ((3, 1, 0), (3, 3), (0, 0), (3, 0)),
            // Sums beyond 32 bits.
            ((MAX, 1, 0), (MAX, MAX), (MAX, MAX), (MAX, 0)),
            ((3, 1, 0), (2, 2), (MAX, MAX), (2, 1)),
        ];
        for ((desired, surge, unavailable), new, old, expected) in rows {
            let deployment = deployment(desired, surge, unavailable);
            let sets = [
                Arc::new(set(&deployment, "old", 1, old)),
                Arc::new(set(&deployment, "new", 2, new)),
            ];
            let mut sets = Sets::of(&deployment, &sets);
            step(&deployment, &mut sets);
            let result =
                (sets.new.as_ref().map_or(0, |new| new.replicas), to_count(total(&sets.old)));
            assert_eq!(result, expected, "{desired} desired, new {new:?}, old {old:?}");
        }
    }
}
