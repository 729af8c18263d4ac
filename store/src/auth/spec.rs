//! Parser of `--auth-token`: the type of tokens and its options.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use super::jwt::Jwt;
use super::keys::{KeyError, Keys};

/// Default TTL of a token: after its last use for simple ones, after its creation for JWTs.
pub const DEFAULT_TOKEN_TTL: Duration = Duration::from_secs(300);

const SIGN_METHOD: &str = "sign-method";
const PUBLIC_KEY: &str = "pub-key";
const PRIVATE_KEY: &str = "priv-key";
const TTL: &str = "ttl";

/// The type of tokens.
#[derive(Clone, Debug, Default)]
pub enum TokenSpec {
    /// Random strings that the members keep in memory.
    #[default]
    Simple,
    /// Signed claims. Every member of a cluster needs the same keys.
    Jwt(Arc<Jwt>),
    /// No tokens: users log in by certificate alone.
    None,
}

/// An invalid value of `--auth-token`.
#[derive(Debug, thiserror::Error)]
pub enum SpecError {
    #[error("auth: invalid auth options: {0:?} is not a type of token: use simple or jwt")]
    UnknownKind(String),
    #[error("auth: invalid auth options: {0:?} is not of the form key=value")]
    NoPair(String),
    #[error("auth: invalid auth options: {0} is given twice")]
    Twice(String),
    #[error("auth: invalid auth options: {kind} tokens have no option {option}")]
    UnknownOption { kind: &'static str, option: String },
    #[error("auth: invalid auth options: ttl {0:?} is not a duration such as 5m")]
    Ttl(String),
    #[error("auth: invalid auth options: sign-method {0:?} is not a signing method of JWTs")]
    Method(String),
    #[error("auth: invalid auth options: cannot read {path}", path = path.display())]
    File { path: PathBuf, source: std::io::Error },
    #[error(transparent)]
    Keys(#[from] KeyError),
}

impl TokenSpec {
    /// Parses the value of `--auth-token`, and reads the key files that it names.
    pub fn parse(text: &str) -> Result<Self, SpecError> {
        let mut parts = text.split(',');
        let kind = parts.next().unwrap_or_default();
        let mut options = BTreeMap::new();
        for part in parts {
            let pair = part.split_once('=').filter(|(_, value)| !value.contains('='));
            let (key, value) = pair.ok_or_else(|| SpecError::NoPair(part.to_owned()))?;
            if options.insert(key.to_owned(), value.to_owned()).is_some() {
                return Err(SpecError::Twice(key.to_owned()));
            }
        }
        let (kind, spec) = match kind {
            "simple" => ("simple", Self::Simple),
            "jwt" => ("jwt", Self::Jwt(Arc::new(jwt(&mut options)?))),
            "" => ("no", Self::None),
            other => return Err(SpecError::UnknownKind(other.to_owned())),
        };
        match options.into_keys().next() {
            Some(option) => Err(SpecError::UnknownOption { kind, option }),
            None => Ok(spec),
        }
    }
}

/// Removes the options of JWT tokens from `options`.
fn jwt(options: &mut BTreeMap<String, String>) -> Result<Jwt, SpecError> {
    let mut take = |key: &str| options.remove(key).filter(|value| !value.is_empty());
    let ttl = match take(TTL) {
        None => DEFAULT_TOKEN_TTL,
        Some(text) => base::duration::parse(&text).map_err(|error| SpecError::Ttl(error.text))?,
    };
    let method = take(SIGN_METHOD).unwrap_or_default();
    let method = certs::jwt::Algorithm::named(&method).ok_or(SpecError::Method(method))?;
    let public = take(PUBLIC_KEY).map(read).transpose()?;
    let private = take(PRIVATE_KEY).map(read).transpose()?;
    Ok(Jwt::new(Keys::read(method, private.as_deref(), public.as_deref())?, ttl))
}

fn read(path: String) -> Result<Vec<u8>, SpecError> {
    std::fs::read(&path)
        .map_err(|source| SpecError::File { path: Path::new(&path).to_owned(), source })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_specs_are_refused_with_a_reason() {
        let cases = [
            ("complex", "\"complex\" is not a type of token"),
            ("simple,ttl", "\"ttl\" is not of the form"),
            ("simple,ttl=5=m", "\"ttl=5=m\" is not of the form"),
            ("simple,ttl=5m", "simple tokens have no option ttl"),
            ("jwt", "sign-method \"\" is not"),
            ("jwt,sign-method=none", "sign-method \"none\" is not"),
            ("jwt,sign-method=RS256,sign-method=RS256", "sign-method is given twice"),
            ("jwt,sign-method=RS256,ttl=5", "ttl \"5\" is not a duration"),
            ("jwt,sign-method=RS256", "missing key data"),
            ("jwt,sign-method=HS256", "missing key data"),
            ("jwt,sign-method=HS256,priv-key=/nowhere/key", "cannot read /nowhere/key"),
        ];
        for (text, reason) in cases {
            let refused = TokenSpec::parse(text).expect_err(text).to_string();
            assert!(refused.contains(reason), "{text}: {refused}");
        }
    }

    #[test]
    fn simple_and_no_tokens_need_no_options() {
        assert!(matches!(TokenSpec::parse("simple"), Ok(TokenSpec::Simple)));
        assert!(matches!(TokenSpec::parse(""), Ok(TokenSpec::None)));
    }
}
