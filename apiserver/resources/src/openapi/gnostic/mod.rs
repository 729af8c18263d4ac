//! Protobuf encodings of the OpenAPI documents, by the messages of gnostic's `OpenAPIv2.proto` and
//! `OpenAPIv3.proto`.
//!
//! Each function writes one message, with that message's field numbers. Schemas are written with all
//! their members, because those of custom resources may have any; of the rest, members that our
//! documents do not have are not written.

mod message;
pub(super) mod v2;
pub(super) mod v3;
