//! Continue tokens of lists, in upstream's form: base64url of
//! `{"v":"meta.k8s.io/v1","rv":N,"start":"…"}`.

use base64::Engine;
use base64::engine::general_purpose::{URL_SAFE, URL_SAFE_NO_PAD};
use objects::golang::{Alphabet, base64_fault};
use resources::Status;
use serde::{Deserialize, Serialize};

const VERSION: &str = "meta.k8s.io/v1";

/// Position at which a list continues.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ContinueToken {
    /// The revision of the first page; negative for the current one, as in the token that comes
    /// with an expired one's 410.
    pub revision: i64,
    /// First key of the next page, relative to the listed prefix.
    pub start: String,
}

#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct Wire {
    v: String,
    rv: i64,
    start: String,
}

impl ContinueToken {
    pub fn encode(&self) -> String {
        let wire = Wire { v: VERSION.into(), rv: self.revision, start: self.start.clone() };
        let json = serde_json::to_vec(&wire).expect("two strings and a number are always JSON");
        URL_SAFE_NO_PAD.encode(json)
    }

    pub fn decode(text: &str) -> Result<Self, Status> {
        let refuse = |cause: String| {
            Status::bad_request(format!("invalid continue token: continue key is not valid{cause}"))
        };
        let json = URL_SAFE_NO_PAD
            .decode(text)
            .or_else(|_| URL_SAFE.decode(text))
            .map_err(|error| base64_fault(text, Alphabet::RawUrl).unwrap_or(error.to_string()))
            .map_err(|fault| refuse(format!(": {fault}")))?;
        let wire: Wire =
            serde_json::from_slice(&json).map_err(|error| refuse(format!(": {error}")))?;
        if wire.v != VERSION {
            let version = wire.v;
            return Err(refuse(format!(
                ": server does not recognize this encoded version {version}"
            )));
        }
        if wire.rv == 0 {
            return Err(refuse(
                ": incorrect encoded start resourceVersion (version meta.k8s.io/v1)".to_owned(),
            ));
        }
        if wire.start.is_empty() {
            return Err(refuse(": encoded start key empty (version meta.k8s.io/v1)".to_owned()));
        }
        let start = wire.start.strip_prefix('/').unwrap_or(&wire.start);
        // A token must not point outside of the prefix that its URL lists.
        if start.split('/').any(|segment| matches!(segment, "" | "." | "..")) {
            return Err(refuse(format!(": {}", wire.start)));
        }
        Ok(Self { revision: wire.rv, start: start.to_owned() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tokens_round_trip() {
        let token = ContinueToken { revision: 42, start: "default/web\0".into() };
        assert_eq!(ContinueToken::decode(&token.encode()), Ok(token));
    }

    #[test]
    fn what_is_no_token_is_refused() {
        let wire = |json: &str| URL_SAFE_NO_PAD.encode(json);
        for (text, cause) in [
            ("%%%".to_owned(), ""),
            (wire("[]x"), ""),
            (wire("{}"), "server does not recognize this encoded version "),
            (
                wire(r#"{"v":"v9","rv":1,"start":"a"}"#),
                "server does not recognize this encoded version v9",
            ),
            (
                wire(r#"{"v":"meta.k8s.io/v1","rv":0,"start":"a"}"#),
                "incorrect encoded start resourceVersion (version meta.k8s.io/v1)",
            ),
            (
                wire(r#"{"v":"meta.k8s.io/v1","rv":1}"#),
                "encoded start key empty (version meta.k8s.io/v1)",
            ),
            (wire(r#"{"v":"meta.k8s.io/v1","rv":1,"start":"../secrets"}"#), "../secrets"),
            (wire(r#"{"v":"meta.k8s.io/v1","rv":1,"start":"a//b"}"#), "a//b"),
        ] {
            let refused = ContinueToken::decode(&text).unwrap_err();
            let begin = format!("invalid continue token: continue key is not valid: {cause}");
            assert!(refused.message.starts_with(&begin), "{}", refused.message);
            assert_eq!(refused.code, 400);
        }
    }

    #[test]
    fn a_leading_slash_is_part_of_no_key() {
        let token = URL_SAFE_NO_PAD.encode(r#"{"v":"meta.k8s.io/v1","rv":-1,"start":"/a"}"#);
        assert_eq!(ContinueToken::decode(&token).unwrap().start, "a");
    }
}
