//! One type for the bodies of requests, so that hyper's clients are compiled once.

use bytes::Bytes;
use tower::BoxError;

pub use axum::body::Body;

/// A body that can be boxed as a [`Body`].
pub trait RequestBody:
    hyper::body::Body<Data = Bytes, Error: Into<BoxError>> + Send + 'static
{
}

impl<B: hyper::body::Body<Data = Bytes, Error: Into<BoxError>> + Send + 'static> RequestBody for B {}
