//! The etcd v3 gRPC protocol: messages, clients and server traits, generated from `proto/`.

#![allow(clippy::large_enum_variant)] // Generated code.

#[macro_use]
mod service;

mod client;
mod codec;
#[cfg(test)]
mod fingerprint;
pub mod reflect;
mod server;

pub use client::Transport;
pub use codec::Codec;
pub use server::Server;

/// Keys, values and events.
pub mod mvccpb {
    include!("generated/mvccpb.rs");
}

/// Users, roles and permissions.
pub mod authpb {
    include!("generated/authpb.rs");
}

/// The services and their messages.
pub mod etcdserverpb {
    include!("generated/etcdserverpb.rs");
    include!("generated/etcdserverpb.services.rs");
}

/// Locks.
pub mod v3lockpb {
    include!("generated/v3lockpb.rs");
    include!("generated/v3lockpb.services.rs");
}

/// Elections.
pub mod v3electionpb {
    include!("generated/v3electionpb.rs");
    include!("generated/v3electionpb.services.rs");
}

/// gRPC health checking.
pub mod health {
    include!("generated/grpc.health.v1.rs");
    include!("generated/grpc.health.v1.services.rs");
}

/// The protocol between members of a cluster.
pub mod peer {
    include!("generated/coracle.peer.rs");
    include!("generated/coracle.peer.services.rs");
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::fingerprint::{fingerprint, protos};

    #[test]
    fn generated_code_is_up_to_date() {
        let files =
            protos(&Path::new(env!("CARGO_MANIFEST_DIR")).join("proto")).expect("the files");
        assert!(
            fingerprint(&files).expect("readable") == include_str!("generated/fingerprint"),
            "a .proto file changed: cargo run --manifest-path store/proto/generate/Cargo.toml --example generate"
        );
    }
}
