//! The images and manifests that a cluster gets at each start, before it is ready.

mod apply;
mod images;
mod options;

pub use self::apply::apply;
pub use self::images::{is_archive, load_images};
pub use self::options::PreloadOptions;
