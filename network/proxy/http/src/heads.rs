//! The bounds on the heads of requests that wait for an endpoint. The HTTP server bounds unfinished heads.

use http::request::Parts;
use tokio::sync::{Semaphore, SemaphorePermit};

use crate::refusal::{LARGE_HEADS, Refusal};

/// The size of one head, which leaves room for the cookies of single sign-on.
pub const MAX_HEAD_BYTES: u32 = 64 << 10;
/// As many as a request may have. Pages send a `Link` for each file that they preload.
pub(crate) const MAX_RESPONSE_HEADERS: usize = 1000;
/// The part of each head that does not count in the sum, so that an ordinary request is never refused.
const FREE_BYTES: usize = 8 << 10;
/// The sum of the rest. A single HTTP/2 connection can fill this, with bodies that never end. Requests with larger
/// heads then get 503.
const MAX_TOTAL_BYTES: usize = 16 << 20;
/// The cost of a header beside its name and value, as HTTP/2 counts it.
const HEADER_OVERHEAD: usize = 32;

pub struct WaitingHeads(Semaphore);

impl Default for WaitingHeads {
    fn default() -> Self {
        Self(Semaphore::new(MAX_TOTAL_BYTES))
    }
}

impl WaitingHeads {
    /// Counts a head until the permit is dropped. An ordinary head needs none.
    pub fn admit(&self, head: &Parts) -> Result<Option<SemaphorePermit<'_>>, Refusal> {
        let bytes = head_bytes(head);
        let counted = u32::try_from(bytes.saturating_sub(FREE_BYTES)).map_err(|_| LARGE_HEADS)?;
        (counted > 0).then(|| self.0.try_acquire_many(counted)).transpose().map_err(|_| LARGE_HEADS)
    }
}

pub(crate) fn head_bytes(head: &Parts) -> usize {
    let target = head.uri.path_and_query().map_or(0, |target| target.as_str().len());
    let headers = head.headers.iter().map(|(name, value)| name.as_str().len() + value.len());
    target + headers.sum::<usize>() + head.headers.len() * HEADER_OVERHEAD
}

#[cfg(test)]
mod tests {
    use super::*;

    fn head(cookie_bytes: usize) -> Parts {
        let request = http::Request::get("/").header("cookie", "x".repeat(cookie_bytes));
        request.body(()).unwrap().into_parts().0
    }

    #[test]
    fn large_heads_past_their_sum_are_refused_and_ordinary_ones_pass() {
        let heads = WaitingHeads::default();
        let large = head(60_000);
        let mut waiting: Vec<_> = (0..1000).map_while(|_| heads.admit(&large).ok()).collect();
        assert_eq!(waiting.len(), 323);
        let ordinary: Vec<_> = (0..1000).map_while(|_| heads.admit(&head(8000)).ok()).collect();
        assert_eq!(ordinary.len(), 1000);
        waiting.truncate(322);
        assert!(heads.admit(&large).is_ok());
    }
}
