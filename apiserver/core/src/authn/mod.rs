//! Authentication: by a front proxy's headers, else by client certificate, else by bearer token, else
//! anonymous.
//!
//! A certificate was verified by the listener, or the identity comes from a component in the same
//! process; either is in the request's extensions, and then a token is ignored, as upstream. An
//! invalid token is refused with 401; the request does not become anonymous.

mod authority;
mod bearer;
mod bootstrap_token;
mod front_proxy;
mod request;
mod revocations;
mod service_account;
mod settings;
mod token_file;
mod token_secret;
mod user;
mod webhook;

pub use authority::AuthorityFile;
pub use front_proxy::FrontProxy;
pub use request::{Authenticator, Holder, authenticate, authenticate_token};
pub use settings::Authentication;
pub use token_file::TokenFile;
pub use user::{read_user, user_info};
pub use webhook::TokenWebhook;
