//! Volumes of CSI drivers.
//!
//! ```text
//! record ─► volumesInUse ─► wait for the attachment ─► stage (first pod) ─► publish ─► expand
//! volumesInUse ◄─ remove the record ◄─ unstage (last pod) ◄─ unpublish
//! ```
//!
//! A pod's worker makes these calls. Each is noted in the pod's directory before it is made, and
//! these records are the only state: a restarted kubelet undoes what it finds there.

mod driver;
mod expand;
mod messages;
mod publish;
pub mod record;
pub mod report;
mod source;
mod state;
mod unpublish;

pub use driver::Driver;
pub use publish::set_up;
pub use source::Source;
pub use state::Csi;
pub use unpublish::tear_down;
