//! `/certificates`: the public part of a joined node's PKI, by which `coracle certs` sees that the node has followed
//! a change.

use std::path::Path;

use axum::Json;
use axum::extract::State;
use certs::rotation::REVOCATION_LISTS;
use certs::x509::Certificate;
use http::HeaderMap;
use serde::{Deserialize, Serialize};

use super::{Nodes, Refusal};

/// All in PEM. A file that cannot be read is left out.
#[derive(Default, Deserialize, Serialize)]
pub struct NodeCertificates {
    pub authorities: String,
    pub revocations: String,
    /// The client and the serving certificate.
    pub own: Vec<String>,
}

pub(super) async fn certificates(
    State(nodes): State<Nodes>,
    headers: HeaderMap,
) -> Result<Json<NodeCertificates>, Refusal> {
    let files = &nodes.addressed(&headers)?.certificates;
    // The node of a control plane has no PKI of its own.
    let Some(client) = &files.client else { return Ok(Json(NodeCertificates::default())) };
    let authorities = read(&client.with_file_name("ca.crt"));
    let revocations = base::textfile::read(&client.with_file_name(REVOCATION_LISTS));
    let own = files.server.iter().chain([client]);
    Ok(Json(NodeCertificates {
        authorities: authorities.iter().map(Certificate::to_pem).collect(),
        revocations: revocations.unwrap_or_default(),
        own: own.filter_map(|path| read(path).first().map(Certificate::to_pem)).collect(),
    }))
}

/// The certificates alone, because the file may have a key too.
fn read(path: &Path) -> Vec<Certificate> {
    let pem = base::textfile::read(path).unwrap_or_default();
    Certificate::all_from_pem(&pem).unwrap_or_default()
}
