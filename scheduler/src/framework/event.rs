//! Cluster events that may make an unschedulable pod schedulable.

use std::ops::BitOr;

/// A set of event types.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Events(u16);

impl Events {
    pub const NONE: Self = Self(0);
    pub const NODE_ADDED: Self = Self(1);
    pub const NODE_ALLOCATABLE: Self = Self(1 << 1);
    pub const NODE_LABELS: Self = Self(1 << 2);
    /// Changed taints or `unschedulable`.
    pub const NODE_TAINTS: Self = Self(1 << 3);
    /// A pod on a node was removed, or requests less.
    pub const RESOURCES_FREED: Self = Self(1 << 4);
    /// A pod on a node was added, removed, or changed in a way that affects other pods.
    pub const PODS: Self = Self(1 << 5);
    /// A node was added, removed, or has other labels or taints: changes the topology domains, and
    /// with them what other nodes can take.
    pub const TOPOLOGY: Self = Self(1 << 6);
    /// A namespace has other labels.
    pub const NAMESPACES: Self = Self(1 << 7);
    /// A claim, a volume or a storage class changed, or a placed pod that has claims.
    pub const STORAGE: Self = Self(1 << 8);
    /// A ResourceClaim, a device or a device class changed, or a placed pod that has such claims.
    pub const DEVICES: Self = Self(1 << 9);
    /// All events. For an unschedulable pod: it is not known which events help.
    pub const ALL: Self = Self(u16::MAX);

    pub fn intersects(self, other: Self) -> bool {
        self.0 & other.0 != 0
    }

    pub fn is_none(self) -> bool {
        self.0 == 0
    }
}

impl BitOr for Events {
    type Output = Self;

    fn bitor(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }
}
