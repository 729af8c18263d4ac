//! Flags and files of the control plane that `up` shares with the parts that run alone.

mod admin;
pub mod authority;
pub mod component_pages;
pub mod delegation;

pub use self::admin::admin;
