//! The verdict on a user's configuration file, the same for every reader.
//!
//! A setting is honoured, or is upstream's default and passes silently, or is tuning without effect here and is listed
//! in one warning, or is refused. A reader goes through the whole file before it fails, so that one attempt tells
//! every refusal.

mod collector;
mod gates;
mod syntax;
mod typed;
mod unread;
mod yaml;

pub use collector::{Findings, Ignored, Refusals, is_misspelling};
pub use gates::Gates;
pub use syntax::{syntax_error, without_last_mark};
pub use typed::{LetterCase, read};
pub use unread::{Unread, as_flag};
pub use yaml::{Yaml, YamlError, YamlNode, parse_yaml, parse_yaml_tree, yaml_text};
