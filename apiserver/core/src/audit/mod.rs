//! Audit: a record of requests in `audit.k8s.io/v1`, as far as a policy asks for it.

mod backends;
mod log_file;
mod policy;
mod record;
mod webhook;

pub use backends::Audit;
pub use log_file::{LogFile, Rotation};
pub use record::Record;
