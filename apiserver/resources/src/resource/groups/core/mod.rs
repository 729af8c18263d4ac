//! Resources of the core group, beside those that have files of their own in `resource`.

mod beta_annotations;
mod claim_spec;
mod component_status;
mod limit_range;
mod persistent_volume;
mod persistent_volume_claim;
mod pod_template;
mod quota_scopes;
pub(in crate::resource) mod resource_names;
mod resource_quota;
mod volume_cells;
mod volume_source;

pub(in crate::resource) use claim_spec::validate as validate_claim_spec;

use crate::resource::Resource;

pub fn rows() -> Vec<Resource> {
    vec![
        component_status::row(),
        limit_range::row(),
        persistent_volume_claim::row(),
        persistent_volume::row(),
        pod_template::row(),
        resource_quota::row(),
    ]
}
