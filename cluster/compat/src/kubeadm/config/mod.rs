//! kubeadm's configuration. Files of any version become v1beta4 documents, which [`fields`] checks; from
//! then on they are read by path.

mod checks;
mod command;
mod configuration;
mod defaults;
mod fields;
mod file;
mod migrate;
mod placeholders;
#[cfg(test)]
mod tests;
mod values;

pub use self::command::{Command, run};
pub use self::configuration::{Configuration, Role};
use self::defaults::CLIENT_CA_FILE;
pub use self::defaults::forget_client_ca;
pub use self::file::{documents, set, texts, yaml};
pub use self::values::server_url;
