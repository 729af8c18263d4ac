//! Webhooks that configuration files describe: their kubeconfigs, credentials and cached reviews.

pub mod kubeconfig;
pub mod reviewer;
pub mod users;

pub use reviewer::ReviewSettings;
