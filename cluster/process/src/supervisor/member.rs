//! The end of a member of the store, which no restart mends.

use anyhow::anyhow;

/// Waits until the member fails for good.
pub async fn store_failure(store: &store::Embedded) -> anyhow::Error {
    let mut failed = store.failed();
    let reason = match failed.wait_for(Option::is_some).await {
        Ok(failure) => failure.as_ref().map(ToString::to_string).unwrap_or_default(),
        Err(_) => "the store has stopped".to_owned(),
    };
    anyhow!("the store failed and accepts no more writes: {reason}")
}
