//! Registry credentials of a pod and of its node, and pulls with them.
//!
//! As in upstream's keyring, every entry that matches an image is tried, the most specific first: those
//! of the pod's `imagePullSecrets`, of Docker's `config.json`, and of the credential providers. The
//! source of the accepted ones decides which pods may use the image ([`super::pull_records`]).

mod docker;
mod keyring;
mod node;
mod program;
mod provider_config;
mod providers;
mod pull;
mod secrets;

pub(crate) use keyring::matches_glob;
pub use keyring::{PullCredentials, ServiceAccount, Source};
pub use node::NodeCredentials;
pub use provider_config::ProviderConfig;
pub use providers::Providers;
pub(crate) use providers::account_of;
pub(crate) use pull::pull_and_record;
pub use pull::pull_with;
pub(crate) use secrets::find;
