//! The security settings of an apiserver.

use super::{Audit, Authentication, DefaultRoles, Encryption, Mode};

/// Requests that are served at a time: the sum of upstream's two limits.
const DEFAULT_SEATS: usize = 600;

pub struct Access {
    pub authentication: Authentication,
    /// The authorizers in order, each with its name in refusals.
    pub authorizers: Vec<(String, Mode)>,
    pub default_roles: DefaultRoles,
    pub audit: Option<Audit>,
    /// Requests at a time, which the priority levels share. `None` turns flow control off.
    pub seats: Option<usize>,
    pub encryption: Option<Encryption>,
}

impl Default for Access {
    fn default() -> Self {
        Self {
            authentication: Authentication::default(),
            authorizers: vec![("node".to_owned(), Mode::Node), ("rbac".to_owned(), Mode::Rbac)],
            default_roles: DefaultRoles::All,
            audit: None,
            seats: Some(DEFAULT_SEATS),
            encryption: None,
        }
    }
}
