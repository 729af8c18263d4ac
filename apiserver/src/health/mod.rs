//! Health endpoints: `/healthz`, `/livez` and `/readyz`, and each check below them.

mod checks;

pub use checks::serve;
