//! Content negotiation: media types of request bodies and responses, and compression.

mod accept;
mod content_type;
mod encode;
mod event;
mod gzip;
mod gzip_member;
mod pretty;
mod yaml;

pub use accept::{Accept, Form, MediaType};
pub use content_type::{PatchType, body_format};
pub use encode::{encode_as, refused as not_encodable};
pub use event::event;
pub use gzip::{BeginsWithList, GzipClient, compress, compress_watch};
pub use pretty::{indent, wants_pretty};
