//! Configuration of authentication, authorization, audit, flow control and encryption.

mod config;

pub use crate::authz::Mode;
pub use crate::bootstrap::DefaultRoles;
pub use config::Access;
