//! Annotations that admission adds to the audit event of its request.

use std::cell::RefCell;
use std::collections::BTreeMap;

/// Bounds of what webhooks can add to one event.
const MAX_ANNOTATIONS: usize = 1024;
const MAX_VALUE_CHARACTERS: usize = 256 << 10;

tokio::task_local! {
    static ANNOTATIONS: RefCell<BTreeMap<String, String>>;
}

/// Runs the work of a request, and returns its annotations with its result.
pub async fn with_annotations<T>(
    is_audited: bool,
    work: impl Future<Output = T>,
) -> (T, BTreeMap<String, String>) {
    if !is_audited {
        return (work.await, BTreeMap::new());
    }
    ANNOTATIONS
        .scope(RefCell::default(), async { (work.await, ANNOTATIONS.with(RefCell::take)) })
        .await
}

/// Does nothing in a request that is not audited.
pub fn annotate(key: &str, value: &str) {
    let _ = ANNOTATIONS.try_with(|annotations| {
        let mut annotations = annotations.borrow_mut();
        if annotations.len() < MAX_ANNOTATIONS {
            annotations.insert(key.to_owned(), value.chars().take(MAX_VALUE_CHARACTERS).collect());
        }
    });
}
