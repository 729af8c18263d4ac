//! Credentials, and the entries of Docker's format by which they match images.

use std::collections::BTreeMap;
use std::fmt;

use base::order::Order;
use base64::Engine;
use base64::alphabet::{Alphabet, STANDARD, URL_SAFE};
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use serde::{Deserialize, Serialize};

use crate::runtime::{PullAuth, Reference};

const DOCKER_HUB: &str = "index.docker.io";
/// Users that one keyring offers for an image. Each may cost a pull. The most specific ones are kept.
const MAX_USERS: usize = 32;

/// One user of a registry.
#[derive(Clone, Debug)]
pub struct PullCredentials {
    pub source: Source,
    pub auth: PullAuth,
}

/// The owner of credentials.
#[derive(Clone, Debug)]
pub enum Source {
    /// The pods that have this secret.
    Secret(String),
    /// The pods whose token a provider has traded for them.
    ServiceAccount(ServiceAccount),
    /// All pods. The text names the file or the program.
    Node(String),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServiceAccount {
    pub uid: String,
    pub namespace: String,
    pub name: String,
}

impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Secret(name) => write!(f, "secret {name}"),
            Self::ServiceAccount(account) => write!(f, "service account {}", account.name),
            Self::Node(origin) => f.write_str(origin),
        }
    }
}

#[derive(Clone, Default, PartialEq, Deserialize)]
#[serde(default)]
pub(super) struct Account {
    username: String,
    password: String,
    auth: String,
    identitytoken: String,
    registrytoken: String,
}

/// The credentials that match one image.
pub(super) struct Keyring<'a> {
    image: &'a Reference,
    matching: Vec<(String, PullCredentials)>,
}

impl<'a> Keyring<'a> {
    pub(super) fn new(image: &'a Reference) -> Self {
        Self { image, matching: vec![] }
    }

    /// Takes the accounts that match. Returns what is wrong with those.
    pub(super) fn add(
        &mut self,
        source: &Source,
        accounts: BTreeMap<String, Account>,
    ) -> Vec<String> {
        let mut faults = vec![];
        for (server, account) in accounts {
            let entry = entry_of(&server);
            if !covers(&entry, self.image) {
                continue;
            }
            match auth(account) {
                Ok(auth) => {
                    self.matching.push((entry, PullCredentials { source: source.clone(), auth }))
                }
                Err(reason) => faults.push(format!("entry {server}: {reason}")),
            }
        }
        faults
    }

    /// Each user once, the most specific first.
    pub(super) fn sorted(mut self) -> Vec<PullCredentials> {
        // Upstream's order: a longer path sorts behind its beginning, and `*` before letters and digits.
        self.matching.order_by(|(a, _), (b, _)| b.cmp(a));
        let mut found: Vec<PullCredentials> = vec![];
        for (_, credentials) in self.matching {
            if found.len() < MAX_USERS && !found.iter().any(|known| known.auth == credentials.auth)
            {
                found.push(credentials);
            }
        }
        found
    }
}

/// Only the place: the parser's own message may quote a password, and this one becomes an event.
pub(super) fn malformed(key: &str, error: &serde_json::Error) -> String {
    format!("{key}: malformed at line {}, column {}", error.line(), error.column())
}

/// The host and path of an entry. `/v1/` and `/v2/` are the API's own paths.
pub(super) fn entry_of(server: &str) -> String {
    let server = server.trim_start_matches("https://").trim_start_matches("http://");
    let (host, path) = server.split_once('/').unwrap_or((server, ""));
    let path = match path.split_once('/') {
        Some(("v1" | "v2", rest)) => rest,
        None if path == "v1" || path == "v2" => "",
        _ => path,
    };
    let host = if host == "docker.io" { DOCKER_HUB } else { host };
    match path.trim_end_matches('/') {
        "" => host.to_owned(),
        path => format!("{host}/{path}"),
    }
}

/// True if an entry is for the image: by host, with `*` within its labels, port and beginning of the
/// path.
pub(super) fn covers(entry: &str, image: &Reference) -> bool {
    let (host, path) = entry.split_once('/').unwrap_or((entry, ""));
    let registry = if image.registry() == "docker.io" { DOCKER_HUB } else { image.registry() };
    let ((host, port), (own_host, own_port)) = (split_port(host), split_port(registry));
    let (labels, own_labels) = (host.split('.'), own_host.split('.'));
    port == own_port
        && labels.clone().count() == own_labels.clone().count()
        && labels.zip(own_labels).all(|(pattern, label)| matches_glob(pattern, label))
        && image
            .repository()
            .strip_prefix(path)
            .is_some_and(|rest| path.is_empty() || rest.is_empty() || rest.starts_with('/'))
}

fn split_port(host: &str) -> (&str, &str) {
    match host.rsplit_once(':') {
        Some((host, port)) if port.bytes().all(|byte| byte.is_ascii_digit()) => (host, port),
        _ => (host, ""),
    }
}

/// `*` stands for any text, also none. Tenants write both arguments, so this takes linear time and
/// does not recurse.
pub(crate) fn matches_glob(pattern: &str, text: &str) -> bool {
    let Some((first, rest)) = pattern.split_once('*') else { return pattern == text };
    let (middle, last) = rest.rsplit_once('*').unwrap_or(("", rest));
    let Some(inner) = text.strip_prefix(first).and_then(|text| text.strip_suffix(last)) else {
        return false;
    };
    // The earliest place of a part leaves the most text for those after it.
    middle.split('*').try_fold(inner, |text, part| Some(text.split_once(part)?.1)).is_some()
}

/// `auth` wins over `username` and `password`, as upstream, and a token over all, as in Docker.
fn auth(account: Account) -> Result<PullAuth, &'static str> {
    if !account.registrytoken.is_empty() {
        let username = PullAuth::BEARER_USER.to_owned();
        return Ok(PullAuth { username, password: account.registrytoken });
    }
    if !account.identitytoken.is_empty() {
        let username = PullAuth::TOKEN_USER.to_owned();
        return Ok(PullAuth { username, password: account.identitytoken });
    }
    if account.auth.is_empty() {
        return Ok(PullAuth { username: account.username, password: account.password });
    }
    let plain = decode(&account.auth).ok_or("its auth is not base64")?;
    let plain = String::from_utf8(plain).map_err(|_| "its auth is not text")?;
    let (username, password) = plain.split_once(':').ok_or("its auth lacks a colon")?;
    Ok(PullAuth { username: username.to_owned(), password: password.to_owned() })
}

/// Standard or URL-safe base64, padded or not, with line breaks or without.
fn decode(text: &str) -> Option<Vec<u8>> {
    let text: String = text.split_whitespace().collect();
    let config =
        GeneralPurposeConfig::new().with_decode_padding_mode(DecodePaddingMode::Indifferent);
    let decode = |alphabet: &Alphabet| GeneralPurpose::new(alphabet, config).decode(&text).ok();
    decode(&STANDARD).or_else(|| decode(&URL_SAFE))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_star_stands_for_any_text() {
        for (pattern, matching, other) in [
            ("", "", "a"),
            ("a*", "a", "ba"),
            ("*a", "aba", "ab"),
            ("a*a", "aa", "a"),
            ("a**b", "ab", "abc"),
            ("*a*b*", "bab", "ba"),
            ("*ab*ba*", "abba", "aba"),
            ("*é*é", "aééé", "aé"),
        ] {
            assert!(matches_glob(pattern, matching) && !matches_glob(pattern, other), "{pattern}");
        }
    }

    #[test]
    fn a_registry_token_wins_over_other_logins() {
        let account = r#"{"auth": "YTpi", "identitytoken": "refresh", "registrytoken": "bearer"}"#;
        let auth = auth(serde_json::from_str(account).unwrap()).unwrap();
        assert_eq!((&*auth.username, &*auth.password), (PullAuth::BEARER_USER, "bearer"));
    }

    #[test]
    fn many_stars_exhaust_neither_stack_nor_time() {
        assert!(matches_glob(&"*".repeat(200_000), "localhost"));
        let pattern = format!("{}*b*", "*a".repeat(100_000));
        assert!(!matches_glob(&pattern, &"a".repeat(200_000)));
    }
}
