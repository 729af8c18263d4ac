//! The next step for one volume on one node. Pure.

use std::time::Duration;

/// Time for the kubelet of a node that is not ready to unmount a volume; as upstream.
const MAX_UNMOUNT_WAIT: Duration = Duration::from_secs(360);

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Phase {
    #[default]
    Detached,
    Attaching,
    Attached,
    Detaching,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Health {
    #[default]
    Ready,
    NotReady,
    /// Tainted by an administrator who knows that it is off.
    OutOfService,
}

#[derive(Clone, Copy, Debug, Default)]
pub struct Facts {
    pub phase: Phase,
    /// `None` while a pod on the node needs the volume.
    pub unwanted_for: Option<Duration>,
    /// The volume is for one node at a time, and some node has it.
    pub is_taken: bool,
    /// In the node's `volumesInUse`.
    pub is_in_use: bool,
    /// In the node's `volumesAttached`.
    pub is_listed: bool,
    pub health: Health,
}

#[derive(Debug, PartialEq, Eq)]
pub enum Step {
    Nothing,
    Attach,
    RefuseMultiAttach,
    List,
    /// Comes before `Detach`, so that no kubelet mounts what is being detached.
    Unlist,
    Wait(Duration),
    Detach,
}

pub fn plan(facts: Facts) -> Step {
    let Facts { phase, is_listed, is_in_use, health, .. } = facts;
    if is_listed && phase != Phase::Attached {
        return Step::Unlist;
    }
    match (phase, facts.unwanted_for) {
        (Phase::Detached, None) if facts.is_taken => Step::RefuseMultiAttach,
        (Phase::Detached, None) => Step::Attach,
        (Phase::Attached, None) if !is_listed => Step::List,
        (_, None) | (Phase::Detached | Phase::Detaching, _) => Step::Nothing,
        (_, Some(_)) if is_in_use && health == Health::Ready => Step::Nothing,
        (_, Some(time)) if is_in_use && health == Health::NotReady && time < MAX_UNMOUNT_WAIT => {
            Step::Wait(MAX_UNMOUNT_WAIT - time)
        }
        (_, Some(_)) if is_listed => Step::Unlist,
        (_, Some(_)) => Step::Detach,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mounted_volume_is_detached_only_from_a_lost_node() {
        let wanted = Facts::default();
        let attached = Facts { phase: Phase::Attached, is_listed: true, ..wanted };
        let left = Facts { unwanted_for: Some(Duration::ZERO), is_in_use: true, ..attached };
        let long_left = Facts { unwanted_for: Some(MAX_UNMOUNT_WAIT), ..left };
        for (facts, step) in [
            (wanted, Step::Attach),
            (Facts { is_taken: true, ..wanted }, Step::RefuseMultiAttach),
            (Facts { phase: Phase::Detaching, ..wanted }, Step::Nothing),
            (Facts { is_listed: false, ..attached }, Step::List),
            (Facts { phase: Phase::Detached, ..attached }, Step::Unlist),
            (attached, Step::Nothing),
            (long_left, Step::Nothing),
            (Facts { health: Health::NotReady, ..left }, Step::Wait(MAX_UNMOUNT_WAIT)),
            (Facts { health: Health::NotReady, ..long_left }, Step::Unlist),
            (Facts { health: Health::OutOfService, ..left }, Step::Unlist),
            (Facts { is_in_use: false, is_listed: false, ..left }, Step::Detach),
        ] {
            assert_eq!(plan(facts), step, "{facts:?}");
        }
    }
}
