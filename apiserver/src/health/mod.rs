//! Health endpoints: `/healthz`, `/livez` and `/readyz`, and each check below them.

mod checks;
mod parts;

pub use checks::serve;
pub use parts::{Part, Parts, metrics};
