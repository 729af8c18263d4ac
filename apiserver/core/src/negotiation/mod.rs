//! Content negotiation: media types of request bodies and responses, and compression.

mod accept;
mod content_type;
mod encode;
mod event;
mod gzip;
mod gzip_stream;
mod pretty;
mod yaml;

pub use accept::{Accept, Form, MediaType};
pub use content_type::{PatchType, body_format};
pub use encode::{encode_as, refused as not_encodable};
pub use event::event;
pub use gzip::{accepts_gzip, compress, mark_compressed};
pub use gzip_stream::compress_events;
pub use pretty::{indent, wants_pretty};
