//! Admission: the choice and the settings of the built-in plug-ins, and the webhooks and policies that follow them.

pub(crate) mod dynamic;

pub use apiserver_core::admission::{ChoiceError, Plugins, Settings};
