//! The security settings of an apiserver.

use super::{DefaultRoles, Mode};

pub struct Access {
    /// The authorizers in order, each with its name in refusals.
    pub authorizers: Vec<(String, Mode)>,
    pub default_roles: DefaultRoles,
}

impl Default for Access {
    fn default() -> Self {
        Self {
            authorizers: vec![("node".to_owned(), Mode::Node), ("rbac".to_owned(), Mode::Rbac)],
            default_roles: DefaultRoles::All,
        }
    }
}
