//! Stored form of objects: canonical encoding, insertion of the resourceVersion, indexed metadata.
//!
//! A stored object is canonical JSON that begins `{"apiVersion":"…","kind":"…","metadata":{` and
//! holds no resourceVersion: that is the store's revision of the key, known only after the write.
//! Readers insert `"resourceVersion":"N",` right after the metadata's brace, so answering a GET,
//! LIST or WATCH is copying three slices. Storing the version and rewriting the value would cost a
//! second write or a parse per read.

mod decode;
mod encode;
mod indexed;
mod splice;

pub use decode::decode;
pub use encode::{drop_nulls, encode, encode_with};
pub use indexed::{IndexedMetadata, IndexedMetadataError, OwnerReference};
pub use splice::{Spliced, is_stored_form, splice, splice_offset};
