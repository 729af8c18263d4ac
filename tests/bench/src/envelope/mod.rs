//! Kubernetes' envelope on one machine: hollow nodes with the Deployments of upstream's load test, then steady
//! churn with timed writes and lists. `README.md` beside this file tells the method.

mod churn;
mod figures;
mod load;
mod objects;
mod run;
mod server;

pub use run::{Options, run};
