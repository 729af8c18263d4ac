//! The dialects of the settings: `coracle.yaml`, kind's configuration, a KubeletConfiguration and the flags of
//! upstream's components. [`resolve`] puts them below the flags of a command line.

mod conventions;
mod flags;
#[cfg(feature = "node")]
mod kind;
mod native;
mod node_image;
mod parts;
mod schema;
mod sources;
#[cfg(test)]
mod spellings_test;
#[cfg(test)]
mod tests;
mod translation;

pub use self::conventions::Conventions;
pub use self::flags::{Flags, Outcome};
pub use self::parts::Part;
pub use self::schema::schema;
pub use self::sources::{KubeletSources, Resolved, Sources, for_service, resolve};
#[cfg(feature = "node")]
pub use self::translation::validate;
pub use self::translation::{is_cluster_file, read, source};
