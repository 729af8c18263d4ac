//! Credentials for admission webhooks: the users of a kubeconfig, each named after the hosts it is for.

use std::collections::HashMap;
use std::path::Path;

use objects::fields::{items, text};

use super::kubeconfig::credentials;
use crate::config_file::file::{self, FileError, each, require};
use crate::outbound::Credentials;

#[derive(Default)]
pub struct WebhookUsers(HashMap<String, Credentials>);

impl WebhookUsers {
    pub fn read(path: &Path) -> Result<Self, FileError> {
        file::read(path, |source| {
            let config = file::yaml(source)?;
            let users = each("users", items(&config, "users").to_vec(), |entry| {
                // serde's error would quote a misplaced token.
                let user = serde_json::from_value(entry["user"].clone())
                    .map_err(|_| "user: not a kubeconfig's user")?;
                let credentials = credentials(user, path.parent().unwrap_or(Path::new(".")))?;
                Ok((text(&entry, "name").to_owned(), credentials))
            })?;
            require(!users.is_empty(), "users: at least one is needed")?;
            Ok(Self(users.into_iter().collect()))
        })
    }

    pub fn find(&self, host: &str, port: u16) -> Option<&Credentials> {
        names(host, port).iter().find_map(|name| self.0.get(name))
    }
}

/// Names of users for a server, the most specific first.
fn names(host: &str, port: u16) -> Vec<String> {
    let wildcards = host.match_indices('.').map(|(dot, _)| format!("*{}", &host[dot..]));
    let hosts = std::iter::once(host.to_owned()).chain(wildcards);
    let with_port = hosts.clone().map(|host| format!("{host}:{port}"));
    with_port.chain(hosts.filter(|_| port == 443)).chain(["*".to_owned()]).collect()
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_name_without_a_port_is_for_443() {
        assert_eq!(super::names("a.svc", 443), ["a.svc:443", "*.svc:443", "a.svc", "*.svc", "*"]);
        assert_eq!(super::names("a.b.svc", 1), ["a.b.svc:1", "*.b.svc:1", "*.svc:1", "*"]);
    }
}
