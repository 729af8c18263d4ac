//! The copying between two connections, for every relay of the product ([design](../../../docs/design/network.md#relays)).
//!
//! ```text
//! a burst between two TCP sockets ─► splice ─► a borrowed pipe ─► splice ──┐
//! all other bytes ─────────────────► read ───► the thread's buffer ─► write ┴─► only what the receiver refuses is kept
//! ```

mod direction;
mod end;
mod pipe;
mod reset;
mod session;
#[cfg(test)]
mod session_test;

pub use end::{Buffered, End};
pub use reset::first_byte;
pub use session::{relay, relay_lingering};
