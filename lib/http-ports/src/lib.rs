//! The owner of the servers' ports 80 and 443, with its reason: the built-in proxy, k3s's Traefik, or both.
//!
//! The fact lies on Traefik's IngressClass. Its labels tell how far the installation has come, and its annotation has
//! the decision of `proxy::ports`. Everything that reports on these ports reads an [`Owner`].
//!
//! The proxy and the diagnosis also share their view of what other controllers would do: annotations, and each [`Policy`].

mod annotations;
mod guard_kinds;
mod owner;
mod policy;

pub use annotations::{is_guard, is_wish};
pub use guard_kinds::{GUARD_KINDS, GuardKind};
pub use owner::{ANNOTATION, AWAITS, Conflict, Owner, REPLACES, Sharing};
pub use policy::{Effect, Policy, Subject};
