//! Fuzz targets: one function for each kind of untrusted input. It takes any bytes and panics if a
//! check fails. Not in the product.
//!
//! Each target uses the product's own parser and asserts that it ends, does not panic, and that
//! parsed data survives a round trip. Where checksums would stop nearly all input early, a second
//! target adds valid checksums to the bytes.
//!
//! The same functions run in two places: under cargo-fuzz (`fuzz/`), and as property tests with
//! mutated examples in `fuzz_targets_test`, where memory is counted too.

use crate::{peer, server, snapshot, wal};

/// A kind of input.
pub struct Target {
    pub name: &'static str,
    pub run: fn(&[u8]),
    /// Well-formed examples as the seed corpus.
    pub examples: fn() -> Vec<Vec<u8>>,
}

/// All targets. `tests/fuzz/fuzz_targets` has a file for each.
pub const TARGETS: &[Target] = &[
    Target {
        name: "wal_segment",
        run: wal::fuzz_targets::segment,
        examples: wal::fuzz_targets::segments,
    },
    Target {
        name: "wal_records",
        run: wal::fuzz_targets::records,
        examples: wal::fuzz_targets::bodies,
    },
    Target {
        name: "snapshot_file",
        run: snapshot::fuzz_targets::own,
        examples: snapshot::fuzz_targets::files,
    },
    Target {
        name: "snapshot_items",
        run: snapshot::fuzz_targets::items,
        examples: snapshot::fuzz_targets::frames,
    },
    Target {
        name: "bbolt_import",
        run: snapshot::fuzz_targets::bolt,
        examples: snapshot::fuzz_targets::databases,
    },
    Target {
        name: "grpc_messages",
        run: server::fuzz_targets::messages,
        examples: server::fuzz_targets::examples,
    },
    Target {
        name: "grpc_frames",
        run: server::fuzz_targets::frames,
        examples: server::fuzz_targets::example_frames,
    },
    Target {
        name: "log_commands",
        run: server::fuzz_targets::commands,
        examples: server::fuzz_targets::example_commands,
    },
    Target {
        name: "peer_messages",
        run: peer::fuzz_targets::messages,
        examples: peer::fuzz_targets::examples,
    },
    Target { name: "peer_snapshot", run: peer::fuzz_targets::snapshot, examples: peer_snapshots },
    Target {
        name: "json_gateway",
        run: server::fuzz_targets::gateway::bodies,
        examples: server::fuzz_targets::gateway::examples,
    },
];

fn peer_snapshots() -> Vec<Vec<u8>> {
    peer::fuzz_targets::example_snapshots(snapshot::fuzz_targets::files())
}

/// Runs the target `name`.
///
/// # Panics
///
/// If there is no such target, and if what it checks does not hold.
pub fn run(name: &str, data: &[u8]) {
    let target = TARGETS.iter().find(|target| target.name == name);
    (target.expect("the target exists").run)(data);
}
