//! Authentication: passwords and tokens. Users, roles and permissions are in [`store_state::auth`].
//!
//! [`TokenSpec`] is the type of tokens. Simple ones are kept in memory by the [`Tokens`] of each member; a JWT
//! ([`Jwt`]) is signed and needs no state.

mod jwt;
#[cfg(test)]
mod jwt_test;
mod keys;
mod password;
mod spec;
mod tokens;

pub use jwt::Jwt;
pub use spec::{DEFAULT_TOKEN_TTL, SpecError, TokenSpec};
pub use store_contract::auth::Refusal;
pub use store_state::auth::{Auth, Change, Permission, PermissionKind, ROOT, Role, User};

pub use password::DEFAULT_COST as DEFAULT_BCRYPT_COST;

pub(crate) use password::{hash_password, password_matches};
pub(crate) use store_state::auth::{Permit, Rights, Subject, recheck_permission};
pub(crate) use tokens::{Effect, Tokens, new_token_prefix, token_index};
