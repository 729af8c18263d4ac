//! The tasks that read from the cluster while a page is open. Objects are watched, and the rest is asked for.

mod objects;
mod parse;
pub mod published;
mod reach;
mod samples;
mod session;
mod store;
mod timeline;

pub use session::while_viewed;
pub use timeline::changes;
