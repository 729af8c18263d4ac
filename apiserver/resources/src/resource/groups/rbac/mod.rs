//! Resources of rbac.authorization.k8s.io.

mod binding;
mod cluster_role;
mod cluster_role_binding;
mod policy_rule;
mod role;
mod role_binding;

use crate::resource::Resource;

const GROUP: &str = "rbac.authorization.k8s.io";

pub fn rows() -> Vec<Resource> {
    vec![cluster_role_binding::row(), cluster_role::row(), role_binding::row(), role::row()]
}
