//! Users, roles and permissions.
//!
//! Three concerns are kept apart:
//!
//! - **State**: [`Auth`] is part of the replicated state, and a [`Change`] of it is replicated like
//!   any other command. Passwords are hashed before the proposal, so that applying a change is
//!   deterministic and fast.
//! - **Authorization**: [`Rights`] checks if a [`Subject`] may do something in a given state. Pure
//!   and synchronous; the server calls it before it proposes or reads.
//! - **Authentication**: [`TokenSpec`] is the type of tokens. Simple ones are kept in memory by the
//!   [`Tokens`] of each member; a JWT ([`Jwt`]) is signed and needs no state.
//!
//! A permitted command is proposed with the auth revision it was checked at ([`Permit`]), and
//! refused at apply if that is not the current one: nobody uses a permission that was revoked while
//! the proposal was in flight. Rejected: etcd's way, to check at apply with the user's name in
//! every entry; then every member repeats the check that one has made, and every entry grows.

mod base64;
mod change;
mod jwt;
#[cfg(test)]
mod jwt_test;
mod keys;
mod password;
mod permit;
mod ranges;
mod rights;
#[cfg(test)]
mod rights_test;
mod spec;
mod state;
mod tokens;

pub use change::Change;
pub use jwt::Jwt;
pub use spec::{DEFAULT_TOKEN_TTL, SpecError, TokenSpec};
pub use state::{Auth, Permission, PermissionKind, ROOT, Role, User};
pub use store_contract::auth::Refusal;

pub use password::DEFAULT_COST as DEFAULT_BCRYPT_COST;

pub(crate) use password::{hash_password, password_matches};
pub(crate) use permit::{ANONYMOUS, Permit, recheck_permission};
pub(crate) use rights::{Rights, Subject};
pub(crate) use tokens::{Effect, Tokens, new_token_prefix, token_index};
