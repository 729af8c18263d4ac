//! Configuration of authentication, authorization, audit, flow control and encryption.

mod config;

pub use crate::audit::{Audit, LogFile, Rotation};
pub use crate::authn::{
    Anonymous, Authentication, AuthorityFile, FrontProxy, Providers, TokenFile, TokenWebhook,
    read_user,
};
pub use crate::authz::default_roles::DefaultRoles;
pub use crate::authz::{AuthorizationWebhook, Mode, read_authorizers};
pub use crate::config_file::FileError;
pub use crate::encryption::{Encryption, generate_configuration};
pub use crate::tokens::Issuer;
pub use crate::webhook::ReviewSettings;
pub use config::Access;
