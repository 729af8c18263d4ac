//! HorizontalPodAutoscalers. Once per period, `metrics` reads the metrics APIs, `replicas` turns
//! each metric into a proposal, and `behavior` damps the largest.

mod behavior;
mod controller;
mod failure;
mod metrics;
mod object;
mod replicas;
mod target;

pub use controller::run;
