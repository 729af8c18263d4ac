//! The content of a token.

use jiff::Timestamp;
use objects::Identity;
use objects::identity::CREDENTIAL_ID;
use serde::{Deserialize, Serialize};

use super::Issuer;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Claims {
    #[serde(rename = "aud")]
    pub audiences: Vec<String>,
    #[serde(rename = "exp")]
    pub expires: i64,
    #[serde(rename = "iat")]
    pub issued: i64,
    #[serde(rename = "iss")]
    pub issuer: String,
    #[serde(rename = "jti")]
    pub id: String,
    #[serde(rename = "kubernetes.io")]
    pub holder: Holder,
    #[serde(rename = "nbf")]
    pub not_before: i64,
    #[serde(rename = "sub")]
    pub subject: String,
}

/// The account, and the object that the token is bound to.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Holder {
    pub namespace: String,
    /// Also the node of a bound pod, which does not end the token.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub node: Option<Reference>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pod: Option<Reference>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub secret: Option<Reference>,
    #[serde(rename = "serviceaccount")]
    pub account: Reference,
    #[serde(rename = "warnafter", skip_serializing_if = "Option::is_none")]
    pub warn_after: Option<i64>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Reference {
    pub name: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub uid: String,
}

/// Lifetime that pods ask for, which upstream extends to a year: clients that read the token only once
/// go on working, and can be found by the time after which they should have read it again.
const EXTENDED_SECONDS: i64 = 3607;
const YEAR_SECONDS: i64 = 365 * 24 * 3600;

/// The requested lifetime in seconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Lifetime(pub i64);

impl Claims {
    pub fn new(
        issuer: &Issuer,
        mut holder: Holder,
        audiences: Vec<String>,
        Lifetime(mut seconds): Lifetime,
        now: Timestamp,
        id: String,
    ) -> Self {
        let now = now.as_second();
        if seconds == EXTENDED_SECONDS && holder.pod.is_some() && audiences == issuer.audiences {
            holder.warn_after = Some(now + seconds);
            seconds = YEAR_SECONDS;
        }
        let subject = format!("system:serviceaccount:{}:{}", holder.namespace, holder.account.name);
        Self {
            audiences,
            expires: now + seconds,
            issued: now,
            issuer: issuer.name.clone(),
            id,
            holder,
            not_before: now,
            subject,
        }
    }

    /// The account as a user.
    pub fn identity(&self) -> Identity {
        let holder = &self.holder;
        let mut identity = Identity::service_account(&holder.namespace, &holder.account.name);
        identity.uid.clone_from(&holder.account.uid);
        if !self.id.is_empty() {
            identity = identity.with(CREDENTIAL_ID, format!("JTI={}", self.id));
        }
        for (what, object) in [("node", &holder.node), ("pod", &holder.pod)] {
            let Some(object) = object else { continue };
            for (part, value) in [("name", &object.name), ("uid", &object.uid)] {
                if !value.is_empty() {
                    let key = format!("authentication.kubernetes.io/{what}-{part}");
                    identity = identity.with(&key, value.as_str());
                }
            }
        }
        identity
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::tokens::ISSUER;

    fn holder() -> Holder {
        let reference = |name: &str, uid: &str| Reference { name: name.into(), uid: uid.into() };
        Holder {
            namespace: "a".to_owned(),
            pod: Some(reference("p", "1")),
            node: Some(reference("n", "")),
            account: reference("default", "2"),
            ..Holder::default()
        }
    }

    fn claims(audience: &str, seconds: i64) -> Claims {
        let now = "2026-01-01T00:00:00Z".parse().unwrap();
        Claims::new(
            &Issuer::default(),
            holder(),
            vec![audience.to_owned()],
            Lifetime(seconds),
            now,
            "id".to_owned(),
        )
    }

    #[test]
    fn claims_read_as_upstream_writes_them() {
        let claims = claims("vault", 600);
        assert_eq!(
            json!(claims),
            json!({
                "aud": ["vault"], "exp": 1_767_226_200, "iat": 1_767_225_600, "jti": "id",
                "iss": "https://kubernetes.default.svc", "nbf": 1_767_225_600,
                "sub": "system:serviceaccount:a:default",
                "kubernetes.io": {"namespace": "a", "node": {"name": "n"},
                    "pod": {"name": "p", "uid": "1"},
                    "serviceaccount": {"name": "default", "uid": "2"}},
            })
        );
        assert_eq!(serde_json::from_value::<Claims>(json!(claims)).unwrap(), claims);
    }

    #[test]
    fn only_what_pods_mount_is_extended() {
        let life = |claims: Claims| (claims.expires - claims.issued, claims.holder.warn_after);
        assert_eq!(life(claims(ISSUER, 3607)), (YEAR_SECONDS, Some(1_767_225_600 + 3607)));
        assert_eq!(life(claims("vault", 3607)), (3607, None));
        assert_eq!(life(claims(ISSUER, 3600)), (3600, None));
    }

    #[test]
    fn a_token_names_an_account_and_its_pod() {
        let identity = claims(ISSUER, 600).identity();
        assert_eq!(
            (identity.user.as_str(), identity.uid.as_str()),
            ("system:serviceaccount:a:default", "2")
        );
        assert_eq!(
            identity.groups,
            ["system:serviceaccounts", "system:serviceaccounts:a", "system:authenticated"]
        );
        assert_eq!(
            json!(identity.extra),
            json!({
                "authentication.kubernetes.io/credential-id": ["JTI=id"],
                "authentication.kubernetes.io/node-name": ["n"],
                "authentication.kubernetes.io/pod-name": ["p"],
                "authentication.kubernetes.io/pod-uid": ["1"],
            })
        );
    }
}
