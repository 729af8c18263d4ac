//! DNS messages (RFC 1035, EDNS of RFC 6891): their types, their bytes, and records as text.

mod codes;
mod decode;
mod encode;
mod message;
mod name;
pub mod stream;
#[cfg(test)]
mod wire_test;
pub mod zone_file;

pub use codes::{Class, Rcode, Type};
pub use decode::{HEADER_SIZE, decode};
pub use encode::{Size, encode};
pub use message::{Data, Edns, Message, Question, Record, Soa, flag};
pub use name::Name;
