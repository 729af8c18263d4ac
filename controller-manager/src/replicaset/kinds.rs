//! Common trait of ReplicaSets and ReplicationControllers.

use crate::kit::Owner;
use crate::objects::{ReplicaSet, ReplicaSetStatus, ReplicationController, Template};

/// An owner of identical Pods.
pub trait Replicated: Owner {
    /// Service account of its controller, and source of its Events.
    const CONTROLLER: &'static str;

    /// True if its status has `terminatingReplicas`.
    const COUNTS_TERMINATING: bool;

    fn desired(&self) -> i32;
    fn min_ready_seconds(&self) -> i32;
    fn template(&self) -> &Template;
    fn current_status(&self) -> &ReplicaSetStatus;
}

impl Replicated for ReplicaSet {
    const CONTROLLER: &'static str = "replicaset-controller";
    const COUNTS_TERMINATING: bool = true;

    fn desired(&self) -> i32 {
        self.replicas()
    }

    fn min_ready_seconds(&self) -> i32 {
        self.spec.min_ready_seconds
    }

    fn template(&self) -> &Template {
        &self.spec.template
    }

    fn current_status(&self) -> &ReplicaSetStatus {
        &self.status
    }
}

impl Replicated for ReplicationController {
    const CONTROLLER: &'static str = "replication-controller";
    const COUNTS_TERMINATING: bool = false;

    fn desired(&self) -> i32 {
        self.replicas()
    }

    fn min_ready_seconds(&self) -> i32 {
        self.spec.min_ready_seconds
    }

    fn template(&self) -> &Template {
        &self.spec.template
    }

    fn current_status(&self) -> &ReplicaSetStatus {
        &self.status
    }
}
