//! Messages of the routes under `/coracle/v1`, and their client.
//!
//! | request | needs | effect |
//! |---|---|---|
//! | `GET authority/ID` | the token's public ID | `ca.crt` with an HMAC by the token, which is sent only after this |
//! | `GET keys` | the server token | the authorities, the keys of accounts and of encryption, and revocations |
//! | `POST certificate` | a signature by the Node's host key | a client certificate for that node |
//! | `PUT token` | `system:masters`, and a signature by the server token | replaces the server's token files |
//! | `GET`, `POST servers`, `DELETE servers/NAME` | `system:masters` | lists, adds or removes servers |
//! | `POST key-changes` | `system:masters`, and a signature by the authority | a rollover's step, or a revocation |
//! | `GET agents-without` | a node's client certificate | the parts of the network that agents leave out |
//! | `GET tunnel` | a node's client certificate | opens an agent's tunnel |

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use anyhow::{Context, anyhow};
use axum::http::Request;

pub use local::control_planes::SHARED_FILES;
use run_process::control::{PREFIX, Refusal};
use serde::{Deserialize, Serialize};

/// Purpose of the signature of [`Authority`].
pub const AUTHORITY: &str = "authority";
/// The [role](Listed::role) of a server that has a record, and no member.
pub const NO_MEMBER: &str = "none";
/// Longer than the two changes of members that a replacement takes.
const TIMEOUT: Duration = Duration::from_secs(20);

/// Those of [`SHARED_FILES`] that exist, by name.
pub type Keys = BTreeMap<String, String>;

#[derive(Deserialize, Serialize)]
pub struct Authority {
    pub pem: String,
    pub signature: String,
}

/// A server that asks to join.
#[derive(Clone, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Applicant {
    pub name: String,
    pub address: SocketAddr,
    /// `None` with an external etcd.
    pub peer_url: Option<String>,
    pub replaces: Option<String>,
    /// The version of Kubernetes of a new server. One that returns may differ, since servers raise theirs in turn.
    pub version: Option<String>,
    /// Values of the flags that must be equal on all servers.
    pub flags: BTreeMap<String, String>,
    /// True with `--hardened`. `None` from a server of 0.2.0, which does not tell.
    pub is_hardened: Option<bool>,
}

#[derive(Default, Deserialize, Serialize)]
pub struct Accepted {
    /// Peer URLs of the other members. The first has applied the addition.
    pub peers: Vec<Vec<String>>,
}

#[derive(Deserialize, Serialize)]
pub struct Listed {
    pub name: String,
    pub url: String,
    pub role: String,
    pub serving: bool,
    pub vip: Option<IpAddr>,
    /// True for an isolated control plane, whose URL leads to it only from the cluster's nodes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub isolated: bool,
}

/// A server's answer that no repetition changes.
/// It has no reason, by which [`call`] tells it from that of any other program.
pub fn refused(code: u16, message: impl ToString) -> anyhow::Error {
    Refusal::new(code, "", message).into()
}

pub async fn call(
    client: &kube::Client,
    method: &str,
    route: &str,
    body: Vec<u8>,
) -> anyhow::Result<String> {
    let request = Request::builder().method(method).uri(format!("{PREFIX}/{route}")).body(body)?;
    let answer = tokio::time::timeout(TIMEOUT, client.request_text(request)).await;
    answer.ok().context("the server does not answer")?.map_err(|error| match error {
        kube::Error::Api(status) if status.code >= 500 => anyhow!("{}", status.message),
        kube::Error::Api(status) if !status.reason.is_empty() => refused(status.code, format!(
            "it is not a `coracle server` ({}); start a cluster of `coracle up` again as one, with the same --data-dir", status.code
        )),
        kube::Error::Api(status) => refused(status.code, status.message),
        other => anyhow!("{}", anyhow::Error::from(other).root_cause()),
    })
}
