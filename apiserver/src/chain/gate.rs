//! The steps of the chain that decide whether a request is served, and as whom.

use api::{Identity, Status};
use http::{Extensions, HeaderMap};

use super::impersonation::acting;
use super::{Attributes, Path, authorization};
use crate::authn::authenticate;
use crate::listener::ClientCertificateExpiry;
use crate::state::State;

pub async fn pass(
    state: &State,
    (headers, extensions): (&HeaderMap, &Extensions),
    verb: &str,
    path: &Path,
    uri_path: &str,
) -> Result<Identity, Status> {
    let known = extensions.get::<Identity>().cloned();
    let is_component = known.is_some() && extensions.get::<ClientCertificateExpiry>().is_none();
    let client = authenticate(state, headers, known).await?;
    let other =
        acting(state, &Attributes { identity: &client, verb, path, uri_path }, headers).await?;
    let is_component = is_component && other.is_none();
    let identity = other.unwrap_or(client);
    let attributes = Attributes { identity: &identity, verb, path, uri_path };
    authorization::require(state, &attributes).await.inspect_err(|refusal| {
        if is_component {
            tracing::warn!("a component of this cluster was refused: {}", refusal.message);
        }
    })?;
    Ok(identity)
}
