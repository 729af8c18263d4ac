//! End-to-end tests: the `coracle` binary from outside, through stock kubectl and etcdctl.
//!
//! Each test starts clusters of its own on free ports of loopback, in a temporary data directory.
//! Tests wait on predicates, never for a fixed time, and every wait has a timeout. Every test that starts a
//! cluster also checks that it leaves nothing behind.

mod archive;
mod client;
mod cluster;
mod containerd;
mod follow;
mod host;
mod http;
mod leftovers;
mod network;
mod node;
mod private_run;
mod reserve;
mod shell;
mod test_cluster;
mod tools;
mod user;
mod wait;

pub use archive::{Content, hello_program, write_layers, write_oci};
pub use client::{Answer, etcdctl, kubectl, openssl, run};
pub use cluster::{Cluster, Up, built, coracle, give_to_nobody, install};
pub use containerd::Containerd;
pub use follow::Follow;
pub use host::{Namespace, ip};
pub use http::{Proxy, Response, get, request};
pub use leftovers::{container_processes, leftovers, sharing_users_with, shims, tag};
pub use network::{HOST_ADDRESS, isolate_network};
pub use node::Node;
pub use private_run::isolate_run;
pub use reserve::{free_port, free_ports, reserve};
pub use shell::Shell;
pub use test_cluster::TestCluster;
pub use tools::{find_etcd, find_tool, find_tool_that, require_tool};
pub use user::{as_nobody, users_can_create_namespaces};
pub use wait::{eventually, until};
