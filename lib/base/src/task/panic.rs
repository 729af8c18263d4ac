//! Panics as values, so that one costs an attempt and not the loop that made it.

use std::any::Any;
use std::future::poll_fn;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::pin;
use std::task::Poll;

/// A caught panic. The panic hook has already logged where it happened.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("panicked: {0}")]
pub struct Panic(pub String);

impl From<Box<dyn Any + Send>> for Panic {
    fn from(payload: Box<dyn Any + Send>) -> Self {
        let text = payload.downcast_ref::<String>().map(String::as_str);
        let text = text.or_else(|| payload.downcast_ref::<&str>().copied());
        Self(text.unwrap_or("no message").to_owned())
    }
}

/// Runs `work`, and returns its panic as an error. State that `work` shares must stay usable after one.
pub async fn catch_panic<T>(work: impl Future<Output = T>) -> Result<T, Panic> {
    let mut work = pin!(work);
    poll_fn(|context| match catch_unwind(AssertUnwindSafe(|| work.as_mut().poll(context))) {
        Ok(poll) => poll.map(Ok),
        Err(payload) => Poll::Ready(Err(payload.into())),
    })
    .await
}

#[cfg(test)]
mod tests {
    use std::task::{Context, Waker};

    use super::*;

    #[test]
    fn a_panic_is_returned_with_its_message() {
        let half = |number: u32| {
            let work = pin!(catch_panic(async move {
                assert!(number.is_multiple_of(2), "{number} is odd");
                number / 2
            }));
            work.poll(&mut Context::from_waker(Waker::noop()))
        };
        assert_eq!(half(4), Poll::Ready(Ok(2)));
        assert_eq!(half(3), Poll::Ready(Err(Panic("3 is odd".into()))));
    }
}
