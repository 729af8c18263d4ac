//! Admission plug-ins: checks and changes of a write between authorization and storage.
//!
//! An ordered chain of small synchronous plug-ins. Each may change the object or refuse the
//! request; none waits. They read other objects through a `Lister`, which answers from caches. The
//! caller ensures that those are fresh enough: a namespace or service account that was acknowledged
//! to any client must be in them.
//!
//! The order is upstream's (namespace lifecycle first, so that a missing namespace is the first
//! error). Mutating and validating plug-ins are not separate: each does both in one call, and none
//! undoes what an earlier one has checked.

mod certificate_approval;
mod certificate_signing;
mod certificate_subject;
mod chain;
mod default_toleration_seconds;
mod device_admin_access;
mod limit_ranger;
mod namespace_lifecycle;
mod node_restriction;
mod node_tokens;
mod pod_security;
mod priority;
mod request;
mod runtime_class;
mod service_account;
mod storage;
mod taint_nodes_by_condition;
#[cfg(test)]
mod testing;

pub use chain::run;
pub use request::{Lister, Operation, Request};
