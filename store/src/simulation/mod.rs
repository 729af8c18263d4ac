//! Hooks for the simulation: members over any network, access to their Raft state, notifications of
//! applied entries, snapshots on demand, and deliberate bugs.
//!
//! Compiled only with the feature `simulation`.

mod facts;
pub(crate) mod observe;
mod snapshots;

use std::sync::Arc;

pub use store_state::bugs::{Bug, enable};

pub(crate) use self::facts::checksum;
pub use self::facts::{Facts, LoggedEntry};
pub(crate) use self::observe::STATE_INTERVAL;
pub use self::observe::{Applied, observe};
pub use crate::peer::{CallerIdentity, Network, Peer, PeerHandler, Responses};
pub use crate::work::in_line::{Pace, begin as work_in_line, delay_background_work};
use crate::{Config, Embedded, OpenError};

/// Like [`Embedded::open`], over another network.
pub async fn open(config: Config, network: Arc<dyn Network>) -> Result<Arc<Embedded>, OpenError> {
    Embedded::open_over(config, network).await
}
