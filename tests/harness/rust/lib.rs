//! The harness of all Rust tests that run programs or need something of the machine.
//!
//! A [`Process`] is any running child. [`Cluster`], [`TestCluster`] and [`Node`] wrap one for `coracle up`,
//! `test-cluster` and `kubelet`. A [`Namespace`] is another host, and a [`Shell`] runs commands as a user types them.
//!
//! Each test starts clusters of its own on free ports of loopback, in a temporary data directory.
//! Tests wait on predicates, never for a fixed time, and every wait has a timeout. Every test that starts a
//! cluster also checks that it leaves nothing behind.

mod archive;
mod client;
mod clock;
mod cluster;
mod containerd;
mod host;
mod http;
mod leftovers;
mod member;
mod needs;
mod network;
mod node;
mod private_run;
mod process;
mod reserve;
mod shell;
mod test_cluster;
mod user;
mod wait;

pub use archive::{Content, hello_program, write_layers, write_oci};
pub use client::{Answer, etcdctl, kubectl, openssl, run, run_within};
pub use clock::Clock;
pub use cluster::{Cluster, Up, built, coracle, give_to_nobody, install};
pub use containerd::Containerd;
pub use host::{Namespace, ip};
pub use http::{Proxy, Response, get, request};
pub use leftovers::{container_processes, free_tag, leftovers, sharing_users_with, shims, tag};
pub use member::{await_member, start_member, start_single_member};
pub use needs::{
    cannot_run, require_cni_plugins, require_etcd, require_root, require_tool,
    require_user_namespaces, search_path, unshare,
};
pub use network::{HOST_ADDRESS, isolate_network};
pub use node::Node;
pub use private_run::isolate_run;
pub use process::Process;
pub use reserve::{free_port, free_ports, reserve};
pub use shell::Shell;
pub use test_cluster::TestCluster;
pub use user::as_nobody;
pub use wait::{TIMEOUT, eventually, until};
