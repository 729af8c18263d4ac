//! The images and manifests that a cluster gets at each start, before it is ready.

mod apply;
pub mod images;

pub use self::apply::apply;
pub use self::images::load_images;
