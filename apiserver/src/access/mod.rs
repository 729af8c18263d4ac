//! Configuration of authentication, authorization, audit, flow control and encryption.

mod config;

pub use crate::authz::{AuthorizationWebhook, Mode, read_authorizers};
pub use crate::encryption::{Encryption, generate_configuration};
pub use apiserver_core::audit::{Audit, LogFile, Rotation};
pub use apiserver_core::authn::{
    Authentication, AuthorityFile, FrontProxy, TokenFile, TokenWebhook, read_user,
};
pub use apiserver_core::authz::default_roles::DefaultRoles;
pub use apiserver_core::tokens::Issuer;
pub use apiserver_external::config_file::FileError;
pub use apiserver_external::oidc::{Anonymous, Providers};
pub use apiserver_external::webhook::ReviewSettings;
pub use config::Access;
