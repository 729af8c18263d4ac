//! The reader of configuration files in YAML.
//!
//! The parser compiles to over 100 kB for each type that it reads. It therefore reads only one type, a tree with
//! positions, and all other types are read from that tree.

mod error;
mod reader;
mod tree;

pub use error::YamlError;
pub use reader::{parse_yaml, yaml_text};
pub use tree::{Yaml, YamlNode, parse_yaml_tree};
