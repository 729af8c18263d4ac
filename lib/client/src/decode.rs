//! One decoder for each kind.

use kube::core::DynamicObject;
use serde::de::DeserializeOwned;

/// A kind whose decoder is compiled once, in its own crate. serde's is generic, so it is compiled for each form of
/// input and in each crate that uses it.
pub trait Decode: DeserializeOwned {
    fn decode(json: &str) -> serde_json::Result<Self>;
}

impl Decode for DynamicObject {
    fn decode(json: &str) -> serde_json::Result<Self> {
        serde_json::from_str(json)
    }
}
