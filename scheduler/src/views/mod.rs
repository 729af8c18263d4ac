//! Views of the kinds that only the scheduler reads. Those that it shares are in `client::light`.

mod amount;
pub mod claim;
pub mod csi;
pub mod device;
pub mod owner;

pub use amount::Amount;
