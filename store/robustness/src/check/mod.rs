//! Checkers of recorded histories: linearizability, leases, compactions and watches.
//!
//! Pure and synchronous. [`check`] parses a history (`facts`), collects the observations of each
//! revision (`evidence`), finds the sequence of changes that explains them and replays it through a
//! model of etcd (`revisions`, `model`), and compares every answer with it: reads and writes there,
//! then compactions, leases and watches. For short histories an independent search (`search`) also
//! looks for a valid order of the operations.

#[cfg(test)]
mod answers_test;
mod claims;
mod command;
mod compactions;
mod evidence;
mod facts;
#[cfg(test)]
mod faults_test;
#[cfg(test)]
mod handwritten_test;
mod leases;
mod model;
mod options;
mod revisions;
mod run;
mod search;
#[cfg(test)]
mod testing;
#[cfg(test)]
mod valid_histories_test;
mod verdict;
mod watches;

pub use command::{Arguments, run};
pub use options::Options;
pub use run::check;
pub use verdict::{Kind, Search, Verdict, Violation};
