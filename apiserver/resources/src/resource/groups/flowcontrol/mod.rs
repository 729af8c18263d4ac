//! Resources of flowcontrol.apiserver.k8s.io.

mod condition;
mod flow_rules;
mod flow_schema;
mod mandatory;
mod priority_level_configuration;

use crate::resource::Resource;

pub use mandatory::mandatory;

pub const GROUP: &str = "flowcontrol.apiserver.k8s.io";

pub fn rows() -> Vec<Resource> {
    vec![flow_schema::row(), priority_level_configuration::row()]
}
