//! The fuzz targets of the parsers as ordinary tests: on their examples, on inputs that once failed,
//! and on seeded mutations. `tests/fuzz` runs the same files under libFuzzer.

mod mutation;
mod targets;

// The targets name these through the crate's root, where `tests/fuzz` has their source files instead.
use dns::{corefile, wire};
use http_server::{Socket, hpack};
use kubelet_lite::{receive_spdy, runtime};
use pod_network::{bgp_message, bgp_update};
use proxy_http::front::protocol as proxy_protocol;
use proxy_http::targets::escaping;
use proxy_http::{host, path};
use resources::{apply, json_path};

use std::panic::catch_unwind;

use rand::SeedableRng;
use rand::rngs::StdRng;

fn check(run: fn(&[u8]) -> Option<()>, examples: &[Vec<u8>], findings: &[&[u8]], mutations: usize) {
    let accepts = |input: &[u8]| match catch_unwind(|| run(input)) {
        Ok(outcome) => outcome.is_some(),
        Err(_) => panic!("the target fails on b\"{}\"", input.escape_ascii()),
    };
    for example in examples {
        assert!(accepts(example), "an example is refused: {}", example.escape_ascii());
    }
    for finding in findings {
        accepts(finding);
    }
    let mut random = StdRng::seed_from_u64(1);
    for _ in 0..mutations {
        accepts(&mutation::of(examples, &mut random));
    }
}

macro_rules! targets {
    ($($name:ident: $mutations:literal,)*) => {
        mod fuzz {
            $(#[test]
            fn $name() {
                use crate::targets::$name::{FINDINGS, examples, run};
                crate::check(run, &examples(), FINDINGS, $mutations);
            })*
        }
    };
}

targets! {
    bgp: 500,
    cel: 500,
    corefile: 500,
    dns: 500,
    egress_packets: 2000,
    gzip_symbols: 500,
    http1_targets: 2000,
    http2_authority: 1000,
    http2_heads: 1000,
    http2_targets: 1000,
    image_archive: 100,
    jsonpath: 500,
    patches: 500,
    protobuf: 500,
    proxy_protocol: 2000,
    request_urls: 2000,
    selectors: 500,
    spdy: 300,
    yaml: 300,
}
