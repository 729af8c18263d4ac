//! Resources of policy.

mod pod_disruption_budget;

use crate::resource::Resource;

pub fn rows() -> Vec<Resource> {
    vec![pod_disruption_budget::row()]
}
