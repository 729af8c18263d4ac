//! Pulls with one credential after the other.

use std::sync::Arc;

use super::keyring::{PullCredentials, Source};
use crate::pod::shared::Shared;
use crate::pod::time::Time;
use crate::pod::types::Pod;
use crate::runtime::{Error, Image, PullAuth, Runtime};

/// Pulls until credentials are accepted, and returns those too. `faults` are those of the search for
/// credentials, which a refusal names.
///
/// Unless a secret is among them, the last attempt has none: an outdated login of the node must not
/// keep public images away.
pub async fn pull_with<T, F: Future<Output = Result<T, Error>>>(
    image: &str,
    credentials: &[PullCredentials],
    faults: &[String],
    pull: impl Fn(Option<PullAuth>) -> F,
) -> Result<(T, Option<PullCredentials>), Error> {
    let (mut refusals, mut has_secret) = (vec![], false);
    for one in credentials {
        has_secret |= matches!(one.source, Source::Secret(_));
        match pull(Some(one.auth.clone())).await {
            Ok(pulled) => return Ok((pulled, Some(one.clone()))),
            Err(Error::ImageAccess { reason, .. }) => {
                refusals.push(format!("with {}: {reason}", one.source));
            }
            Err(error) => return Err(error),
        }
    }
    if !has_secret {
        match pull(None).await {
            Ok(pulled) => return Ok((pulled, None)),
            Err(Error::ImageAccess { reason, .. }) => refusals.push(match credentials {
                [] => reason,
                _ => format!("without credentials: {reason}"),
            }),
            Err(error) => return Err(error),
        }
    }
    refusals.extend_from_slice(faults);
    Err(Error::ImageAccess { image: image.to_owned(), reason: refusals.join("; ") })
}

/// Pulls an image with the pod's credentials and then the node's, and records the accepted ones.
pub(crate) async fn pull_and_record(
    shared: Arc<Shared>,
    pod: Arc<Pod>,
    image: String,
    mut credentials: Vec<PullCredentials>,
) -> Result<Image, Error> {
    let runtime = &*shared.config.runtime;
    let failed = |error: std::io::Error| Error::ImagePull {
        image: image.clone(),
        reason: format!("its pull cannot be recorded: {error}"),
    };
    let (node, root) = (&shared.config.policy.credentials, &shared.config.root_dir);
    let (found, faults) = node.find(&image, root, Some((&shared.client, &*pod))).await;
    credentials.extend(found);
    let before = id_of(runtime, &image).await;
    let mut pulling = shared.pull_records.begin(&image).map_err(failed)?;
    let name = image.as_str();
    let pull = move |auth: Option<PullAuth>| runtime.pull_image(name, auth);
    let (pulled, accepted) = match pull_with(name, &credentials, &faults, pull).await {
        Ok(pulled) => pulled,
        Err(error) => {
            pulling.failed(before.as_deref(), id_of(runtime, &image).await.as_deref());
            return Err(error);
        }
    };
    let now = Time::from_nanos(shared.now()).to_string();
    let is_new =
        pulling.succeeded(&pulled.id, pod.namespace(), accepted.as_ref(), now).map_err(failed)?;
    let listed = std::time::SystemTime::now();
    if is_new && let Ok(images) = runtime.list_images().await {
        let ids = images.into_iter().map(|image| image.id).chain([pulled.id.clone()]);
        let ids: Vec<String> = ids.collect();
        shared.pull_records.retain(&ids, listed);
    }
    Ok(pulled)
}

async fn id_of(runtime: &dyn Runtime, image: &str) -> Option<String> {
    runtime.image_status(image).await.ok()?.map(|image| image.id)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn only_a_secret_stands_in_the_way_of_a_pull_without_credentials() {
        let public = |auth: Option<PullAuth>| {
            std::future::ready(match auth {
                None => Ok(()),
                Some(_) => Err(Error::ImageAccess { image: "a".into(), reason: "no".into() }),
            })
        };
        let auth = PullAuth { username: "u".to_owned(), password: "outdated".to_owned() };
        let all = [Source::Secret("s".to_owned()), Source::Node("/config.json".to_owned())]
            .map(|source| PullCredentials { source, auth: auth.clone() });
        assert!(pull_with("a", &all[1..], &[], public).await.unwrap().1.is_none());
        let refused = pull_with("a", &all, &["helper failed".to_owned()], public).await;
        let refused = refused.unwrap_err().to_string();
        assert!(refused.ends_with("with secret s: no; with /config.json: no; helper failed"));
    }
}
