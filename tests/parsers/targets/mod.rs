//! Fuzz targets, one for each parser. Each has three items:
//!
//! - `run` takes any bytes, panics if a check fails, and returns `None` if the parser refuses them.
//! - `examples` are well-formed inputs, and the seed corpus.
//! - `FINDINGS` are inputs that once failed.

pub mod bgp;
pub mod cel;
pub mod corefile;
pub mod dns;
pub mod egress_packets;
pub mod gzip_symbols;
pub mod http1_targets;
mod http2;
pub mod http2_authority;
pub mod http2_heads;
pub mod http2_targets;
pub mod image_archive;
mod json;
pub mod jsonpath;
pub mod patches;
pub mod protobuf;
pub mod proxy_protocol;
mod reads;
pub mod request_urls;
pub mod selectors;
mod server;
pub mod spdy;
pub mod yaml;
