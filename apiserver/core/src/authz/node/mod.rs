//! The Node authorizer: a kubelet reads what its own pods refer to, and little else. Its writes are
//! narrowed by the admission plug-in NodeRestriction, which sees the objects.

mod authorizer;
mod policy;
mod references;

pub use authorizer::NodeAuthorizer;
