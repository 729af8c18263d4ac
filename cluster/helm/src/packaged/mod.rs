//! The real Traefik and metrics-server, which k3s packages, for set-ups that the built-in parts cannot serve.
//!
//! They are ordinary HelmCharts. Each is created once, and belongs to the user from then on. k3s's RuntimeClasses
//! are created along with them.

mod charts;
mod demand;
mod former_group;
mod handover;
mod installer;
mod renamed;

pub use self::installer::Packaged;
pub(crate) use self::renamed::renamed_values;
