//! Four calls of the S3 API, to the endpoint that the user names.
//!
//! A redirect from an `https` endpoint may lead to any host with TLS, or to loopback without it. One from `http` may
//! lead only to the same host.

mod bucket;
mod credentials;
mod signature;

pub use self::bucket::{Bucket, Options};
