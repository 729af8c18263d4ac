//! Faults of a YAML document, with their positions.

use std::fmt;

use serde_saphyr::Location;

use super::YamlNode;

/// A fault of syntax or type. Its text may quote the document, so readers of secrets show only its location.
#[derive(Debug, thiserror::Error)]
#[error("{}", .0.message)]
pub struct YamlError(Box<Fault>);

#[derive(Debug)]
struct Fault {
    message: String,
    location: Option<Location>,
}

impl YamlError {
    /// Refuses `node`, in the format of the parser's own errors.
    pub fn at(node: &YamlNode, reason: &str) -> Self {
        Self::new(reason.to_owned(), None).or_at(node)
    }

    pub fn location(&self) -> Option<Location> {
        self.0.location
    }

    pub(super) fn new(message: String, location: Option<Location>) -> Self {
        Self(Box::new(Fault { message, location }))
    }

    /// Adds the location of `node`, unless a node within it has failed.
    pub(super) fn or_at(self, node: &YamlNode) -> Self {
        let at = node.referenced;
        if self.0.location.is_some() || at == Location::UNKNOWN {
            return self;
        }
        Self::new(format!("error: line {} column {}: {self}", at.line(), at.column()), Some(at))
    }
}

impl serde::de::Error for YamlError {
    fn custom<T: fmt::Display>(message: T) -> Self {
        Self::new(message.to_string(), None)
    }
}
