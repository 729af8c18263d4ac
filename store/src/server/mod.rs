//! The etcd v3 server: gRPC services, JSON gateway and HTTP endpoints of a member.
//!
//! A thin layer: [`convert`] validates messages and converts them to the store's types, each
//! service calls the [`Store`](crate::Store) trait, [`status`] maps errors to gRPC codes. Methods
//! that are not supported return `Unimplemented`.

mod access;
mod auth;
#[cfg(test)]
mod burst_test;
mod calls;
mod cluster;
#[cfg(test)]
mod cluster_test;
mod concurrency;
mod convert;
#[cfg(test)]
mod damage_test;
mod downgrade;
mod encoding;
#[cfg(test)]
mod etcdctl_test;
mod fair_queue;
mod fast_path;
#[cfg(any(test, feature = "fuzzing"))]
pub(crate) mod fuzz_targets;
mod gateway;
mod health;
mod http;
mod kv;
#[cfg(test)]
mod learner_test;
mod lease;
mod listener;
mod maintenance;
mod metrics;
#[cfg(test)]
mod quota_test;
mod range_stream;
mod routes;
#[cfg(test)]
mod routes_test;
#[cfg(test)]
mod services_test;
#[cfg(test)]
mod shutdown_test;
mod snapshot;
#[cfg(test)]
pub(crate) mod testing;
mod unsent;
mod watch;

pub use fair_queue::ConnectionId;
pub use fast_path::Front;
pub use http::Origins;
pub use http_server::{Checked, Keepalive, Listener, PeerCertificates, PeerCheck, Security};
pub use listener::{ConnectionLimits, serve, serve_clients, serve_peers};
pub use routes::ClientRoutes;
