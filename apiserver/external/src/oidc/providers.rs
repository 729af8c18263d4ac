//! The configured providers, chosen by a token's issuer.

use std::path::Path;
use std::sync::Arc;

use base::task::BoxFuture;
use certs::jwt::Jws;
use jiff::Timestamp;
use objects::Identity;
use serde_json::Value;

use super::Anonymous;
use super::configuration::{File, Jwt};
use super::key_set::KeySet;
use super::mapping::Mapping;
use crate::config_file::file::{CONFIGURATION, FileError, document, each, require, typed};
use crate::config_file::followed::Followed;

const KIND: &str = "AuthenticationConfiguration";

pub struct Providers {
    current: Box<dyn Fn() -> Arc<Loaded> + Send + Sync>,
    algorithms: Vec<String>,
}

struct Loaded {
    providers: Vec<(KeySet, Mapping)>,
    anonymous: Option<Anonymous>,
}

fn provider(jwt: Jwt) -> Result<(KeySet, Mapping), String> {
    Ok((KeySet::new(&jwt.issuer)?, Mapping::new(jwt)?))
}

fn parse(text: &str) -> Result<Loaded, String> {
    let File { jwt, anonymous } = typed(document(text, CONFIGURATION, KIND)?)?;
    let mut issuers = Vec::new();
    let providers = each("jwt", jwt, |jwt| {
        require(!issuers.contains(&jwt.issuer.url), "issuer.url: an earlier entry has it too")?;
        issuers.push(jwt.issuer.url.clone());
        provider(jwt)
    })?;
    let anonymous = anonymous.map(|given| match (given.enabled, given.conditions.is_empty()) {
        (true, true) => Ok(Anonymous::Everywhere),
        (false, false) => Err("anonymous.conditions: needs enabled: true"),
        _ => Ok(Anonymous::Only(given.conditions.into_iter().map(|only| only.path).collect())),
    });
    Ok(Loaded { providers, anonymous: anonymous.transpose()? })
}

impl Providers {
    pub const ALGORITHMS: [&str; 9] =
        ["RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384", "ES512"];

    /// Reads an AuthenticationConfiguration, and again when it changes.
    pub fn follow(path: &Path) -> Result<Self, FileError> {
        let file = Followed::open(path, parse)?;
        let algorithms = Self::ALGORITHMS.map(str::to_owned).into();
        Ok(Self { current: Box::new(move || file.current()), algorithms })
    }

    /// One provider, given as an item of that file's list `jwt`.
    pub fn one(jwt: Value, algorithms: Vec<String>) -> Result<Self, String> {
        let loaded = Arc::new(Loaded { providers: vec![provider(typed(jwt)?)?], anonymous: None });
        Ok(Self { current: Box::new(move || loaded.clone()), algorithms })
    }

    /// The file's setting for anonymous requests, if it has one.
    pub fn anonymous(&self) -> Option<Anonymous> {
        (self.current)().anonymous.clone()
    }

    /// `None` for a token of none of these providers.
    pub fn authenticate<'a>(
        &'a self,
        token: &'a str,
        now: Timestamp,
    ) -> BoxFuture<'a, Result<Option<Identity>, String>> {
        Box::pin(async move {
            let Some(token) = Jws::<Value>::parse(token) else { return Ok(None) };
            let loaded = (self.current)();
            let found =
                loaded.providers.iter().find(|(keys, _)| token.claims["iss"] == keys.issuer);
            let Some((keys, mapping)) = found else { return Ok(None) };
            require(
                self.algorithms.contains(&token.header.alg),
                "oidc: the token's algorithm is not allowed",
            )?;
            require(
                keys.has_signed(&token).await,
                "oidc: the token's signature is by no key of its issuer",
            )?;
            mapping.user(&token.claims, now).map(Some).map_err(|refusal| format!("oidc: {refusal}"))
        })
    }
}
