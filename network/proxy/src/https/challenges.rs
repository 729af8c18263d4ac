//! Responses to the HTTP-01 challenges of our own orders, and the guard against other tenants' orders for those hosts.

use std::collections::HashMap;

use client::Cache;
use client::light::Secret;
use http::StatusCode;
use proxy_http::asked::Asked;
use proxy_http::refusal::Refusal;

use super::record::{CHALLENGE, Record};
use crate::edge::table::Found;

const PATH: &str = "/.well-known/acme-challenge/";
const RESERVED: Refusal = (
    StatusCode::FORBIDDEN,
    "only the namespace that has this host's certificate answers its challenges, and without a canary\n",
);

/// Reads the cache itself, so that a challenge does not wait for a pass.
#[derive(Default)]
pub struct Challenges {
    pub secrets: Cache<Secret>,
    /// The namespace of each host that asks for a certificate.
    pub owners: HashMap<String, String>,
}

impl Challenges {
    /// `None` for any other token, such as cert-manager's, which is left to the routes.
    pub fn response(&self, asked: &Asked) -> Option<String> {
        let token = asked.path.normal.strip_prefix(PATH)?;
        let record = Record::find(&self.secrets, &asked.host.name)?;
        let response = record.get(CHALLENGE)?;
        let (own_token, _) = response.split_once('.')?;
        (own_token == token).then(|| response.to_owned())
    }

    /// Refuses a challenge for one of our hosts that another namespace could answer, and so get a key for the host.
    pub fn check(&self, asked: &Asked, found: &Found) -> Result<(), Refusal> {
        let host = &asked.host.name;
        if !asked.path.normal.starts_with(PATH) || Record::find(&self.secrets, host).is_none() {
            return Ok(());
        }
        let Some(owner) = self.owners.get(host) else { return Ok(()) };
        let route = match found {
            Found::Ingress(rule) if rule.canary.get().is_none() => &rule.ingress,
            Found::Gateway(hit) => &hit.matched.rule.route.1,
            Found::Ingress(_) | Found::Root(_) | Found::Traefik(_) => return Err(RESERVED),
        };
        if *route.namespace == **owner { Ok(()) } else { Err(RESERVED) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_token_of_the_hosts_own_order_is_answered() {
        let mut record = Record::new("a.test");
        record.set(CHALLENGE, "ours.thumb");
        let challenges =
            Challenges { secrets: Cache::of([Secret::clone(&record.0)]), owners: HashMap::new() };
        for (host, token, expected) in [
            ("a.test", "ours", Some("ours.thumb")),
            ("a.test", "theirs", None),
            ("a.test", "", None),
            ("b.test", "ours", None),
        ] {
            let request =
                http::Request::get(format!("http://{host}{PATH}{token}")).body(()).unwrap();
            let asked = Asked::of(&request, "http").unwrap();
            assert_eq!(challenges.response(&asked).as_deref(), expected, "{host} {token}");
        }
    }
}
