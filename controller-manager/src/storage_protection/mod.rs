//! Removal of the finalizers that keep claims, volumes and their attribute classes while they are in
//! use: a claim while a Pod mounts it, a volume while it is bound, a class while one of them has it.
//!
//! The API server sets the finalizers when the objects are created.

mod controller;
mod plan;

pub use controller::run;
