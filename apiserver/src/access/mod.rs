//! Configuration of authentication, authorization, audit, flow control and encryption, and the parts
//! that these share.

mod config;
pub(crate) mod expression;
pub(crate) mod file;
pub(crate) mod followed;
pub(crate) mod kubeconfig;
pub(crate) mod reviewer;
pub(crate) mod webhook_users;

pub use crate::audit::{Audit, LogFile, Rotation};
pub use crate::authn::{
    Anonymous, Authentication, AuthorityFile, FrontProxy, Providers, TokenFile, TokenWebhook,
    read_user,
};
pub use crate::authz::{AuthorizationWebhook, Mode, read_authorizers};
pub use crate::bootstrap::DefaultRoles;
pub use crate::encryption::{Encryption, generate_configuration};
pub use crate::tokens::Issuer;
pub use config::Access;
pub use file::FileError;
pub use reviewer::ReviewSettings;
