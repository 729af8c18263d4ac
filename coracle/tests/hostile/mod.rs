//! Misbehaving clients: the memory that they cost a member is bounded, and other clients are served.

mod descriptors;
mod floods;
mod leases;
mod raw;
mod readers;
mod silence;
mod target;
