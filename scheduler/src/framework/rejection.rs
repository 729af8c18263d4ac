//! Reasons why a node, or the whole cluster, cannot take a pod.

use std::borrow::Cow;

/// A rejection with the text that users read. Equal reasons are counted over all nodes, so a reason
/// that does not depend on the node should have the same text for each.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rejection {
    /// Usually one; NodeResourcesFit lists every resource that is short.
    pub reasons: Vec<Cow<'static, str>>,
    /// True if removing other pods from the node could change the result.
    pub resolvable: bool,
}

impl Rejection {
    /// A rejection that preemption may resolve.
    pub fn resolvable(reason: impl Into<Cow<'static, str>>) -> Self {
        Self { reasons: vec![reason.into()], resolvable: true }
    }

    /// A rejection that preemption cannot resolve.
    pub fn final_(reason: impl Into<Cow<'static, str>>) -> Self {
        Self { reasons: vec![reason.into()], resolvable: false }
    }
}
