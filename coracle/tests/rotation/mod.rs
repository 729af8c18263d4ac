//! Rotation of certificates and authorities, and revocation, in running members and clusters under load.

mod members;
mod request;
mod up;
