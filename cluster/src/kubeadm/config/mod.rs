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

pub use command::{Command, run};
pub use configuration::{Configuration, Role};
pub use defaults::CLIENT_CA_FILE;
pub use file::{documents, set, texts, yaml};
pub use values::server_url;
