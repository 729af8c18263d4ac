//! Alarms of members, replicated to all.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

/// The type of an alarm.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum AlarmKind {
    /// The space quota is exceeded: requests that take space are refused until some is freed.
    NoSpace,
    /// The member's data differs from that of the others.
    Corrupt,
}

/// One member's alarm.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Alarm {
    pub kind: AlarmKind,
    pub member_id: u64,
}

/// The set of active alarms.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Alarms(BTreeSet<Alarm>);

impl Alarms {
    /// Raises an alarm. Returns true if it was not active before.
    pub fn raise(&mut self, alarm: Alarm) -> bool {
        self.0.insert(alarm)
    }

    /// Disarms an alarm. Returns true if it was active.
    pub fn clear(&mut self, alarm: Alarm) -> bool {
        self.0.remove(&alarm)
    }

    pub fn iter(&self) -> impl Iterator<Item = Alarm> {
        self.0.iter().copied()
    }

    /// True if this alarm is active on this member.
    pub fn has(&self, alarm: Alarm) -> bool {
        self.0.contains(&alarm)
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// True if the alarm is active on any member.
    pub fn any(&self, kind: AlarmKind) -> bool {
        self.iter().any(|alarm| alarm.kind == kind)
    }
}
