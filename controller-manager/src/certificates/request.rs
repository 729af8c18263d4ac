//! View of the CertificateSigningRequest, and its PKCS#10 request parsed.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use base::order::CollectOrdered;
use certs::node::{ENDORSEMENT, HAS_FALLBACK, SOURCE_ADDRESS, endorser, fingerprint};
use certs::x509::{self, Request};
use client::light::light_metadata;
use k8s_openapi::ByteString;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{ObjectMeta, Time};
use objects::signing_request::{APPROVED, DENIED};
use objects::view::view;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::objects::{Light, kind};

#[view("certificates.v1.CertificateSigningRequest")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct SigningRequest {
    #[serde(deserialize_with = "light_metadata")]
    pub metadata: ObjectMeta,
    pub spec: Spec,
    pub status: Status,
}
kind!(SigningRequest in cluster:
    "certificates.k8s.io", "v1", "CertificateSigningRequest", "certificatesigningrequests");

#[view("certificates.v1.CertificateSigningRequestSpec")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Spec {
    pub request: ByteString,
    pub signer_name: _,
    pub username: _,
    pub groups: _,
    pub extra: BTreeMap<String, Vec<String>>,
    pub usages: _,
    pub expiration_seconds: _,
}

#[view("certificates.v1.CertificateSigningRequestStatus")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Status {
    pub certificate: ByteString,
    pub conditions: Vec<Condition>,
}

/// Written back exactly as it was read, because only an approver may change an approval.
#[view("certificates.v1.CertificateSigningRequestCondition", omit_empty)]
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub struct Condition {
    pub type_: _,
    pub status: _,
    pub reason: Option<String>,
    pub message: Option<String>,
    pub last_transition_time: Option<Time>,
    pub last_update_time: Option<Time>,
}

impl SigningRequest {
    pub fn condition(&self, kind: &str) -> Option<&Condition> {
        self.status.conditions.iter().find(|condition| condition.type_ == kind)
    }

    /// The issued certificate, in PEM.
    pub fn certificate(&self) -> Option<&[u8]> {
        Some(self.status.certificate.0.as_slice()).filter(|issued| !issued.is_empty())
    }

    /// True if the request is neither approved nor denied.
    pub fn is_open(&self) -> bool {
        self.certificate().is_none()
            && [APPROVED, DENIED].iter().all(|kind| self.condition(kind).is_none())
    }

    /// The change that adds a condition.
    pub fn with_condition(&self, kind: &str, reason: &str, message: &str) -> Value {
        let new = json!({"type": kind, "status": "True", "reason": reason, "message": message});
        let all: Vec<_> =
            self.status.conditions.iter().map(|old| json!(old)).chain([new]).collect();
        json!({"status": {"conditions": all}})
    }
}

/// Signer, requester and content of a certificate request.
pub struct ParsedRequest<'a> {
    pub signer: &'a str,
    pub user: &'a str,
    pub groups: &'a [String],
    pub usages: BTreeSet<&'a str>,
    pub seconds: Option<i32>,
    pub request: Request,
    /// The address from which the API server received it.
    pub source: Option<IpAddr>,
    pub has_fallback: bool,
    endorsement: Option<&'a str>,
}

impl<'a> ParsedRequest<'a> {
    /// The API server rejects requests that cannot be parsed.
    pub fn read(csr: &'a SigningRequest) -> Result<Self, x509::Error> {
        let spec = &csr.spec;
        Ok(Self {
            signer: &spec.signer_name,
            user: &spec.username,
            groups: &spec.groups,
            usages: spec.usages.iter().map(String::as_str).collect_set(),
            seconds: spec.expiration_seconds,
            request: Request::from_pem(&String::from_utf8_lossy(&spec.request.0))?,
            source: spec.extra.get(SOURCE_ADDRESS).and_then(|all| all.first()?.parse().ok()),
            has_fallback: csr.annotation(HAS_FALLBACK).is_some(),
            endorsement: csr.annotation(ENDORSEMENT),
        })
    }

    /// Fingerprint of the requester's host key. A stock kubelet has only the key of the request.
    pub fn host(&self) -> String {
        let endorser = self.endorsement.and_then(|text| endorser(&self.request, text));
        endorser.unwrap_or_else(|| fingerprint(self.request.public_key_der()))
    }

    /// True if a node requests a certificate for itself.
    pub fn is_self_request(&self) -> bool {
        self.is_in("system:nodes") && self.request.subject().common_name() == Some(self.user)
    }

    pub fn is_in(&self, group: &str) -> bool {
        self.groups.iter().any(|member| member == group)
    }
}
