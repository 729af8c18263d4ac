//! Dynamic admission: the webhooks and policies that API objects configure.
//!
//! An [`Attempt`] is matched against their rules (`matching`), and shown to each in the version that it
//! asks for (`view`). Nothing is copied or converted before something matches.

mod attempt;
mod authorizer;
mod configuration;
mod matching;
mod mutating_policy;
mod parameters;
mod phases;
mod policy;
mod reinvocation;
mod reservation;
mod response;
mod validating_policy;
mod view;
mod waiver;
mod webhook;

use attempt::Attempt;
use configuration::Configuration;
pub use phases::Phases;
use reinvocation::Reinvocation;
pub use reservation::Reservation;
pub use waiver::Waiver;
