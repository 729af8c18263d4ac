//! Resources of authentication.k8s.io. They are answered and never stored.

use crate::resource::{Plain, Resource, Verb};

pub const GROUP: &str = "authentication.k8s.io";

pub fn rows() -> Vec<Resource> {
    [("SelfSubjectReview", "selfsubjectreviews"), ("TokenReview", "tokenreviews")]
        .map(|(kind, plural)| {
            Resource::row(kind, plural, Plain)
                .in_group(GROUP)
                .cluster_scoped()
                .verbs(&[Verb::Create])
        })
        .into()
}
