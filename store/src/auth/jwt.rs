//! JWT tokens with etcd's claims.
//!
//! A JWT contains the auth revision at which it was made. After any change of users or roles it is
//! too old for requests on keys and its holder logs in again, so no revocation list is needed.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use certs::jwt::{self, Jws};
use serde::{Deserialize, Serialize};

use super::keys::Keys;
use super::{Refusal, Subject};

/// Signs and verifies JWTs with one method.
#[derive(Debug)]
pub struct Jwt {
    keys: Keys,
    ttl: Duration,
}

/// Claims of tokens signed here. Times are seconds since 1970.
#[derive(Serialize)]
struct SignedClaims<'a> {
    exp: u64,
    revision: u64,
    username: &'a str,
}

#[derive(Deserialize)]
struct ReceivedClaims {
    exp: Option<f64>,
    nbf: Option<f64>,
    revision: f64,
    username: String,
}

impl Jwt {
    pub(super) fn new(keys: Keys, ttl: Duration) -> Self {
        Self { keys, ttl }
    }

    /// Signs a token for `subject` that expires a TTL after `now`.
    pub(crate) fn sign(&self, subject: &Subject, now: SystemTime) -> Result<String, Refusal> {
        let exp = since_epoch(now).saturating_add(self.ttl).as_secs();
        let claims = SignedClaims { exp, revision: subject.revision, username: &subject.user };
        let key = self.keys.signing.as_ref().ok_or(Refusal::VerifyOnly)?;
        Ok(jwt::sign(key, None, &claims).expect("a key that has signed once signs again"))
    }

    /// Verifies `token`; `None` if it is invalid. The configured method is used, never the one that
    /// the token names.
    pub(crate) fn verify(&self, token: &str, now: SystemTime) -> Option<Subject> {
        let token = Jws::<ReceivedClaims>::parse(token)?;
        let claims = token.is_verified_by(&self.keys.verifying).then_some(token.claims)?;
        let now = since_epoch(now).as_secs_f64();
        let timely =
            claims.exp.is_none_or(|exp| now < exp) && claims.nbf.is_none_or(|nbf| now >= nbf);
        timely.then_some(Subject { user: claims.username.into(), revision: claims.revision as u64 })
    }
}

fn since_epoch(now: SystemTime) -> Duration {
    now.duration_since(UNIX_EPOCH).unwrap_or_default()
}
