//! ServiceAccount `default` in each namespace, which Pods use unless they name another.

mod controller;

pub use controller::run;
