//! CFSSL's CSR JSON: subject, names and key of a requested certificate.

mod name;
mod spec;

pub(crate) use name::{NameEntry, subject};
pub(crate) use spec::{RequestSpec, read_duration, read_path_len};
