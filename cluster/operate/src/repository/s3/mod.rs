//! Four calls of the S3 API. The only host contacted is the endpoint that the user names.

mod bucket;
mod credentials;
mod signature;

pub use self::bucket::{Bucket, Options};
