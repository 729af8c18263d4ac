//! Credentials for registries, and the challenges by which registries ask for them.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use http::header::{HeaderMap, HeaderValue, WWW_AUTHENTICATE};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use runtime_contract::PullAuth;
use serde::{Deserialize, Serialize};

/// A user of a registry.
#[derive(Clone, Serialize, Deserialize)]
pub struct Credentials {
    pub username: String,
    pub password: String,
}

impl std::fmt::Debug for Credentials {
    /// Passwords are never printed.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Credentials").field("username", &self.username).finish_non_exhaustive()
    }
}

impl Credentials {
    pub(super) fn basic(&self) -> HeaderValue {
        let plain = format!("{}:{}", self.username, self.password);
        sensitive(&format!("Basic {}", STANDARD.encode(plain))).expect("base64 fits into a header")
    }

    /// The token that the registry itself takes. `None` for credentials that go to its token server.
    pub(super) fn registry_token(&self) -> Option<&str> {
        (self.username == PullAuth::BEARER_USER).then_some(&self.password)
    }

    /// The form that trades an identity token for a token of `query`. `None` for a password.
    pub(super) fn refresh_form(&self, query: &str) -> Option<String> {
        (self.username == PullAuth::TOKEN_USER).then(|| {
            let token = utf8_percent_encode(&self.password, NON_ALPHANUMERIC);
            format!("grant_type=refresh_token&client_id=coracle&refresh_token={token}&{query}")
        })
    }
}

/// A demand for authentication (`WWW-Authenticate`).
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Challenge {
    /// User name and password with every request.
    Basic,
    /// A token from the server at `realm`.
    Bearer { realm: String, service: Option<String>, scope: Option<String> },
}

impl Challenge {
    /// The first challenge of a kind that is known here.
    pub(super) fn of(headers: &HeaderMap) -> Option<Self> {
        let values = headers.get_all(WWW_AUTHENTICATE).into_iter();
        values.filter_map(|value| value.to_str().ok()).flat_map(parse).find_map(Self::new)
    }

    fn new((scheme, parameters): (String, Vec<(String, String)>)) -> Option<Self> {
        let get = |name: &str| {
            let found = parameters.iter().find(|(key, _)| key.eq_ignore_ascii_case(name));
            found.map(|(_, value)| value.clone()).filter(|value| !value.is_empty())
        };
        match scheme.to_ascii_lowercase().as_str() {
            "basic" => Some(Self::Basic),
            "bearer" => Some(Self::Bearer {
                realm: get("realm")?,
                service: get("service"),
                scope: get("scope"),
            }),
            _ => None,
        }
    }
}

/// The parameters of a token for pulls from `repository`.
pub(super) fn token_query(service: Option<&str>, scope: Option<&str>, repository: &str) -> String {
    let own = format!("repository:{repository}:pull");
    // A challenge separates several by blanks, and a token server takes each as a parameter.
    let scopes = scope.unwrap_or(&own).split_whitespace();
    let scopes = scopes.map(|scope| utf8_percent_encode(scope, NON_ALPHANUMERIC).to_string());
    let scope = Vec::from_iter(scopes).join("&scope=");
    match service.map(|service| utf8_percent_encode(service, NON_ALPHANUMERIC)) {
        Some(service) => format!("service={service}&scope={scope}"),
        None => format!("scope={scope}"),
    }
}

pub(super) fn token_address(realm: &str, query: &str) -> String {
    format!("{realm}{}{query}", if realm.contains('?') { '&' } else { '?' })
}

/// Reads the `Authorization` header out of a token server's answer.
pub(super) fn bearer(answer: &[u8]) -> Result<HeaderValue, String> {
    #[derive(Deserialize)]
    struct Answer {
        token: Option<String>,
        access_token: Option<String>,
    }
    let answer: Answer = serde_json::from_slice(answer).map_err(|error| error.to_string())?;
    match [answer.token, answer.access_token].iter().flatten().find(|token| !token.is_empty()) {
        None => Err("it holds no token".to_owned()),
        Some(token) => sensitive(&format!("Bearer {token}"))
            .ok_or_else(|| "its token does not fit into a header".to_owned()),
    }
}

pub(in crate::image) fn sensitive(value: &str) -> Option<HeaderValue> {
    let mut value = HeaderValue::from_bytes(value.as_bytes()).ok()?;
    value.set_sensitive(true);
    Some(value)
}

/// Splits a header into challenges: a scheme and its parameters. Both lists are separated by commas, so
/// a new scheme shows by the blank before its first parameter.
fn parse(header: &str) -> Vec<(String, Vec<(String, String)>)> {
    let mut challenges: Vec<(String, Vec<(String, String)>)> = vec![];
    for item in split_quoted(header) {
        let mut parameter = item.trim();
        let first = parameter.find([' ', '=', '"']).unwrap_or(parameter.len());
        let begins_scheme = !parameter[first..].trim_start().starts_with('=');
        if begins_scheme && !parameter.is_empty() {
            challenges.push((parameter[..first].to_owned(), vec![]));
            parameter = parameter[first..].trim_start();
        }
        if let (Some((key, value)), Some((_, parameters))) =
            (parameter.split_once('='), challenges.last_mut())
        {
            let value = value.trim().trim_matches('"').replace("\\\"", "\"");
            parameters.push((key.trim().to_owned(), value));
        }
    }
    challenges
}

/// Splits at commas outside quotes.
fn split_quoted(text: &str) -> Vec<&str> {
    let (mut items, mut begin, mut is_quoted, mut is_escaped) = (vec![], 0, false, false);
    for (at, byte) in text.bytes().enumerate() {
        match byte {
            b'"' if !is_escaped => is_quoted = !is_quoted,
            b',' if !is_quoted => {
                items.push(&text[begin..at]);
                begin = at + 1;
            }
            _ => {}
        }
        is_escaped = byte == b'\\' && !is_escaped;
    }
    items.push(&text[begin..]);
    items
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn challenges_are_understood() {
        let bearer = |realm: &str, service: Option<&str>, scope: Option<&str>| Challenge::Bearer {
            realm: realm.to_owned(),
            service: service.map(ToOwned::to_owned),
            scope: scope.map(ToOwned::to_owned),
        };
        for (header, expected) in [
            ("Basic realm=\"r\"", Some(Challenge::Basic)),
            ("basic", Some(Challenge::Basic)),
            (
                "Bearer realm=\"https://a/token\",service=\"s\",scope=\"repository:x:pull,push\"",
                Some(bearer("https://a/token", Some("s"), Some("repository:x:pull,push"))),
            ),
            ("bearer Realm = https://a , service=\"\"", Some(bearer("https://a", None, None))),
            ("Negotiate, Basic realm=\"a, b\"", Some(Challenge::Basic)),
            (
                "Digest realm=\"x\", nonce=\"Basic\", Bearer realm=\"y\"",
                Some(bearer("y", None, None)),
            ),
            ("Bearer service=\"s\"", None),
            ("Negotiate", None),
            ("", None),
        ] {
            let headers = HeaderMap::from_iter([(WWW_AUTHENTICATE, header.parse().unwrap())]);
            assert_eq!(Challenge::of(&headers), expected, "{header}");
        }
    }

    #[test]
    fn the_token_address_keeps_a_query() {
        assert_eq!(
            token_address("https://a/t", &token_query(Some("a b"), None, "team/web")),
            "https://a/t?service=a%20b&scope=repository%3Ateam%2Fweb%3Apull"
        );
        let own =
            token_address("https://a/t?x=1", &token_query(None, Some("repository:y:pull"), "z"));
        assert_eq!(token_query(None, Some("a b"), "z"), "scope=a&scope=b");
        assert_eq!(own, "https://a/t?x=1&scope=repository%3Ay%3Apull");
    }

    #[test]
    fn both_names_of_a_token_are_known() {
        for answer in [
            r#"{"token":"t"}"#,
            r#"{"access_token":"t"}"#,
            r#"{"token":"","access_token":"t"}"#,
            r#"{"token":"t","access_token":null}"#,
        ] {
            assert_eq!(bearer(answer.as_bytes()).unwrap(), "Bearer t");
        }
        assert!(bearer(b"{}").is_err());
    }
}
