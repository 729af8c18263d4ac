//! The step of a start that applies the manifests of `--apply`.

use std::time::Duration;

use settings::manifests::Manifest;

use crate::manifests;
use crate::up::control_plane::ControlPlane;

/// Time for a webhook's image to be pulled and its pod to start. `up -d` waits three minutes for an idle start.
const TIMEOUT: Duration = Duration::from_secs(150);

/// Returns a note if the objects have to wait for the next start.
pub async fn apply(cluster: &ControlPlane, all: Vec<Manifest>) -> anyhow::Result<Option<String>> {
    if all.is_empty() {
        return Ok(None);
    }
    // A full cluster has to start, or nobody could make room in it.
    if cluster.store.is_read_only() {
        return Ok(Some(
            "the manifests of --apply wait for a start with room in the store".to_owned(),
        ));
    }
    // The pods of webhooks may need DNS.
    cluster.ready.cancel();
    manifests::apply(&cluster.connector, &all, TIMEOUT).await.map(|()| None)
}
