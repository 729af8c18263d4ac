//! The JSON gateway: `/v3/*` over HTTP for clients without gRPC, as etcd serves it.
//!
//! The JSON body becomes the protobuf message of a gRPC call, the call is made in process through
//! the same router that serves gRPC clients (with its metrics, permissions and limits), and the
//! response becomes JSON. No message type is named here: the tables of [`store_proto::reflect`]
//! hold names, numbers and kinds.
//!
//! Rejected: typed JSON for each message, which duplicates the protocol, and a descriptor pool at
//! run time, which costs memory even when the gateway is unused.

mod call;
mod emit;
#[cfg(any(test, feature = "fuzzing"))]
pub(crate) mod fuzz_targets;
#[cfg(test)]
mod gateway_test;
mod parse;
mod paths;
mod refusal;
mod requests;
mod scan;
mod serve;

pub(super) use requests::too_large;
pub(super) use serve::router;
