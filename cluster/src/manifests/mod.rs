//! The manifests that a cluster gets at its start: their files, their application, and the wait for definitions.

mod apply;
mod definitions;
mod files;

pub use self::apply::apply;
pub use self::definitions::until_served;
pub use self::files::{Manifest, read};
