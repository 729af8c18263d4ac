//! PodSpec: defaults, validation and warnings, for pods and pod templates.

mod annotations;
mod app_armor;
mod claims;
mod containers;
mod context;
mod defaults;
mod earlier;
mod env;
mod ephemeral;
mod files;
mod handlers;
mod image;
mod mounts;
mod network;
mod network_volumes;
mod paths;
mod pod_resources;
mod ports;
mod projected;
mod references;
mod requirements;
mod restart;
mod scheduling;
mod security;
mod signals;
mod spread;
mod sysctls;
mod validate;
mod volume_defaults;
mod volumes;
mod warnings;
mod windows;

pub(super) use annotations::{
    APP_ARMOR, MIRROR, SECCOMP, SECCOMP_POD, validate as validate_annotations, validate_profiles,
};
pub use app_armor::adopt_app_armor_annotations;
pub(super) use containers::validate_image;
pub(super) use defaults::{default_pod, default_spec, default_template};
pub(super) use network_volumes::validate as validate_network_volume;
pub use paths::CONTAINER_LISTS;
pub(super) use pod_resources::default_pod_requests;
pub(super) use requirements::container_name as validate_resource_name;
pub(super) use scheduling::{validate_node_terms, validate_tolerations};
pub(super) use validate::{validate, validate_template};
pub(super) use volumes::{HOST_PATH_TYPES, validate_no_steps_up};
pub(super) use warnings::{
    app_armor_warnings, claim_warnings, label_deprecation, node_term_warnings, pod_warnings,
    template_warnings, volume_type_warnings,
};
