//! Health endpoints: `/healthz`, `/livez` and `/readyz`, each check below them, and `/metrics/slis`.

mod checks;

pub use checks::{check, endpoint, slis};
