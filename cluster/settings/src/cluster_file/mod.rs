//! The dialects of the settings: `coracle.yaml`, kind's and k3s's configurations, a KubeletConfiguration and the flags of
//! upstream's components. [`resolve`] puts them below the flags of a command line.

mod conventions;
mod drop_ins;
mod flags;
#[cfg(feature = "node")]
mod free_ports;
mod gates;
mod idle_audit;
#[cfg(feature = "node")]
pub mod k3s;
#[cfg(feature = "node")]
mod kind;
mod kubelet_env;
mod native;
mod node_image;
mod parts;
mod schema;
mod sources;
#[cfg(test)]
mod spellings_test;
#[cfg(test)]
mod tests;
mod tolerated;
mod translation;
#[cfg(feature = "node")]
mod validation;
mod version;

pub use self::conventions::Conventions;
pub use self::flags::{Flags, Outcome};
pub use self::idle_audit::drop_idle_audit;
pub use self::kubelet_env::add_kubelet_arguments;
pub use self::native::API_VERSION;
pub use self::schema::schema;
pub use self::sources::{KubeletSources, Resolved, Sources, config_text, for_service, resolve};
pub use self::translation::{read, source};
#[cfg(feature = "node")]
pub use self::validation::{check_files, intended_role, validate};
pub use crate::upstream::Part;
