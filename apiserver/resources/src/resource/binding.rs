//! Binding: the older resource for assigning a pod to a node. Only created, never stored.

use super::plain::Plain;
use super::{Resource, Verb};

pub fn row() -> Resource {
    Resource::row("Binding", "bindings", Plain).verbs(&[Verb::Create])
}
