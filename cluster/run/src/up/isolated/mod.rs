//! `coracle up --isolated`: the machine's process, which runs no component and keeps the nodes of [`run_isolated`].

mod life;
mod ports;

pub use self::life::run;
