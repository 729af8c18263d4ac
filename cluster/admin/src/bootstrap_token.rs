//! Bootstrap tokens and their Secrets.

use std::collections::BTreeMap;
use std::fmt;

use anyhow::Context;
use client::light::Secret;
use rand::RngExt;
use rand::seq::IndexedRandom;
use serde_json::{Value, json};

pub const TYPE: &str = "bootstrap.kubernetes.io/token";
pub const GROUP_PREFIX: &str = "system:bootstrappers:";
/// The group to which kubeadm's clusters give the permissions for joining.
pub const DEFAULT_GROUP: &str = "system:bootstrappers:kubeadm:default-node-token";
pub const USAGES: [&str; 2] = ["signing", "authentication"];
const ID_LENGTH: usize = 6;
const SECRET_LENGTH: usize = 16;
const LETTERS: &[u8; 36] = b"abcdefghijklmnopqrstuvwxyz0123456789";

/// `<id>.<secret>`.
#[derive(Clone, PartialEq, Eq)]
pub struct Token {
    id: String,
    secret: String,
}

impl fmt::Debug for Token {
    /// Leaves the secret part out.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Token").field("id", &self.id).finish_non_exhaustive()
    }
}

impl Token {
    pub fn parse(text: &str) -> Result<Self, String> {
        let parts = text
            .split_once('.')
            .and_then(|(id, secret)| Some((Self::id(id)?, part(secret, SECRET_LENGTH)?)));
        let (id, secret) = parts.ok_or_else(|| {
            "a token is 6 and 16 lower-case letters and digits with a dot between".to_owned()
        })?;
        Ok(Self { id: id.to_owned(), secret: secret.to_owned() })
    }

    pub fn id(text: &str) -> Option<&str> {
        part(text, ID_LENGTH)
    }

    /// Uses the thread's generator, which is cryptographically secure.
    pub fn random() -> Self {
        let mut random = rand::rng();
        Self { id: letters(&mut random, ID_LENGTH), secret: letters(&mut random, SECRET_LENGTH) }
    }

    /// The whole token, with its secret part.
    pub fn reveal(&self) -> String {
        format!("{}.{}", self.id, self.secret)
    }

    /// The Secret; `expiration` is RFC 3339.
    pub fn to_secret(
        &self,
        expiration: Option<&str>,
        groups: &[String],
        description: Option<&str>,
    ) -> Value {
        let mut data = BTreeMap::from([
            ("token-id", self.id.as_str()),
            ("token-secret", &self.secret),
            ("usage-bootstrap-authentication", "true"),
        ]);
        let groups = groups.join(",");
        if !groups.is_empty() {
            data.insert("auth-extra-groups", &groups);
        }
        data.extend(expiration.map(|expiration| ("expiration", expiration)));
        data.extend(description.map(|description| ("description", description)));
        json!({
            "apiVersion": "v1",
            "kind": "Secret",
            "metadata": {"name": name(&self.id), "namespace": "kube-system"},
            "type": TYPE,
            "stringData": data,
        })
    }
}

/// The end of a lifetime that begins now; none for zero.
pub fn expiration(ttl: std::time::Duration) -> Result<Option<String>, jiff::Error> {
    let end = (!ttl.is_zero()).then(|| jiff::Timestamp::now().checked_add(ttl)).transpose()?;
    Ok(end.map(|end| end.strftime("%Y-%m-%dT%H:%M:%SZ").to_string()))
}

pub fn set_usages(secret: &mut Value, usages: &[String]) {
    for usage in USAGES {
        let is_allowed = usages.iter().any(|given| given == usage);
        secret["stringData"][format!("usage-bootstrap-{usage}")] = is_allowed.to_string().into();
    }
}

/// Stores the result of [`Token::to_secret`].
pub async fn create(client: &kube::Client, secret: &Value) -> kube::Result<()> {
    let secrets = kube::api::Request::new("/api/v1/namespaces/kube-system/secrets");
    let request = secrets.create(&Default::default(), secret.to_string().into());
    client.request_text(request.map_err(kube::Error::BuildRequest)?).await.map(drop)
}

/// As [`create`], for the token of agents, which another server may have created.
pub async fn ensure(client: &kube::Client, secret: &Value) -> anyhow::Result<()> {
    match create(client, secret).await {
        Err(kube::Error::Api(status)) if status.code == 409 => Ok(()),
        created => created.context("cannot create the token of agents"),
    }
}

/// Name of the Secret of a token id.
pub fn name(id: &str) -> String {
    format!("bootstrap-token-{id}")
}

/// A field of a token's Secret; empty if missing.
pub fn field(secret: &Secret, key: &str) -> String {
    let bytes = secret.data.get(key);
    bytes.map(|bytes| String::from_utf8_lossy(&bytes.0).into_owned()).unwrap_or_default()
}

fn part(text: &str, length: usize) -> Option<&str> {
    let fits = text.len() == length && text.bytes().all(|byte| LETTERS.contains(&byte));
    fits.then_some(text)
}

fn letters(random: &mut impl RngExt, count: usize) -> String {
    let letters = (0..count).filter_map(|_| LETTERS.choose(random));
    letters.map(|letter| char::from(*letter)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tokens_have_their_form() {
        let token = Token::random();
        assert_eq!(Token::parse(&token.reveal()), Ok(token.clone()));
        assert!(!format!("{token:?}").contains(&token.secret));
        for bad in ["", "abcdef", "abcdef.", "ABCDEF.0123456789abcdef", "abcdef.0123456789abcde"] {
            assert!(Token::parse(bad).is_err(), "{bad}");
        }
    }

    #[test]
    fn a_secret_holds_what_was_asked() {
        let token = Token::parse("abcdef.0123456789abcdef").expect("a token");
        let secret = token.to_secret(Some("2030-01-01T00:00:00Z"), &["a".into(), "b".into()], None);
        assert_eq!(secret["metadata"]["name"], "bootstrap-token-abcdef");
        assert_eq!(secret["stringData"]["auth-extra-groups"], "a,b");
        assert_eq!(secret["stringData"]["expiration"], "2030-01-01T00:00:00Z");
        assert_eq!(secret["stringData"].get("description"), None);
    }
}
