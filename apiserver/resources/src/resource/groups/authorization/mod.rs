//! Resources of authorization.k8s.io: questions about permissions. They are answered and never
//! stored.

mod access_review;

use crate::resource::{Plain, Resource, Verb};

pub use access_review::validate as validate_access_review;

pub const GROUP: &str = "authorization.k8s.io";

pub fn rows() -> Vec<Resource> {
    let review =
        |kind, plural| Resource::row(kind, plural, Plain).in_group(GROUP).verbs(&[Verb::Create]);
    vec![
        review("LocalSubjectAccessReview", "localsubjectaccessreviews"),
        review("SelfSubjectAccessReview", "selfsubjectaccessreviews").cluster_scoped(),
        review("SelfSubjectRulesReview", "selfsubjectrulesreviews").cluster_scoped(),
        review("SubjectAccessReview", "subjectaccessreviews").cluster_scoped(),
    ]
}
