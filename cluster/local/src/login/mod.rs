//! The one reader of users' kubeconfigs. It takes what kubectl takes.
//!
//! ```text
//! Kubeconfigs ──► Selection ──► Login ──► kube::Client
//! merged files    a context     server, TLS, and credentials, which a plug-in may issue
//! ```
//!
//! Components have a stricter reader, [`::client::https::Kubeconfig`]: they follow renewed certificates and fail over
//! between servers, and never run a program that a file names.

mod client;
mod connection;
mod credentials;
mod files;
#[cfg(test)]
mod login_test;
mod plugin;

pub use self::connection::{Login, Selection};
pub use self::credentials::Credential;
pub use self::files::Kubeconfigs;
