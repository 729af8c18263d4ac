//! Resources of rbac.authorization.k8s.io.

mod binding;
mod cluster_role;
mod policy_rule;
mod role;

use crate::resource::Resource;

const GROUP: &str = "rbac.authorization.k8s.io";

pub fn rows() -> Vec<Resource> {
    vec![binding::cluster_row(), cluster_role::row(), binding::row(), role::row()]
}
