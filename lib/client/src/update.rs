//! Optimistic update: read, change, write, and retry on a conflict.

use std::fmt::Debug;

use kube::Api;
use kube::api::PostParams;
use serde::Serialize;
use serde::de::DeserializeOwned;

/// Number of attempts, client-go's default: a handful of writers settle within it, and more of them
/// is a bug.
const ATTEMPTS: usize = 5;

#[derive(Debug, thiserror::Error)]
pub enum UpdateError {
    #[error("cannot update {name}")]
    Api {
        name: String,
        #[source]
        source: kube::Error,
    },
    #[error("cannot update {name}: still in conflict after {ATTEMPTS} attempts")]
    Conflict { name: String },
}

/// Reads `name`, lets `mutate` change it and writes it back with the resourceVersion that was read;
/// retries on a conflict, at most five attempts in all. `mutate` returns true if there is anything
/// to write; otherwise the object is returned as read.
///
/// Light types must not be written this way, because they lack the fields that they do not know:
/// patch them instead.
pub async fn update_with_retry<K>(
    api: &Api<K>,
    name: &str,
    mut mutate: impl FnMut(&mut K) -> bool,
) -> Result<K, UpdateError>
where
    K: Clone + Debug + DeserializeOwned + Serialize,
{
    let failed = |source| UpdateError::Api { name: name.to_owned(), source };
    for _ in 0..ATTEMPTS {
        let mut object = api.get(name).await.map_err(failed)?;
        if !mutate(&mut object) {
            return Ok(object);
        }
        match api.replace(name, &PostParams::default(), &object).await {
            Err(kube::Error::Api(status)) if status.is_conflict() => continue,
            result => return result.map_err(failed),
        }
    }
    Err(UpdateError::Conflict { name: name.to_owned() })
}
