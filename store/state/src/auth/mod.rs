//! Users, roles and permissions.
//!
//! Authentication is left to the member. Two other concerns are kept apart here:
//!
//! - **State**: [`Auth`] is part of the replicated state, and a [`Change`] of it is replicated like
//!   any other command. Passwords are hashed before the proposal, so that applying a change is
//!   deterministic and fast.
//! - **Authorization**: [`Rights`] checks if a [`Subject`] may do something in a given state. Pure
//!   and synchronous; the server calls it before it proposes or reads.
//!
//! A permitted command is proposed with the auth revision it was checked at ([`Permit`]), and
//! refused at apply if that is not the current one: nobody uses a permission that was revoked while
//! the proposal was in flight. Rejected: etcd's way, to check at apply with the user's name in
//! every entry; then every member repeats the check that one has made, and every entry grows.

mod base64;
mod change;
mod permit;
mod ranges;
mod rights;
#[cfg(test)]
mod rights_test;
mod state;

pub use change::Change;
pub use permit::{ANONYMOUS, Permit, recheck_permission};
pub use rights::{Rights, Subject};
pub use state::{Auth, Permission, PermissionKind, ROOT, Role, User};
pub use store_contract::auth::Refusal;
