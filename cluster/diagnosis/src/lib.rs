//! The way from a cluster's state to its problems, which `status`, `doctor`, `explain` and the dashboard show.
//!
//! ```text
//! lists or watches ─► State ─► rules ─► problems ─► fold by cause ─► guess the change ─► Diagnosis
//! ```
//!
//! Only [`read`] talks to the API. [`diagnose`] is pure, so every rule is tested with a table
//! (docs/design/diagnosis.md).

mod clues;
mod diagnosis;
mod events;
pub mod fields;
mod finding;
mod fold;
mod graph;
mod guess;
mod infrastructure;
mod kind;
mod lines;
mod observed;
mod problem;
pub mod published;
pub mod read;
mod reasons;
mod rules;
#[cfg(test)]
mod scenarios;
mod spec;
mod state;
mod words;

pub use diagnosis::{Diagnosis, Health, diagnose};
pub use events::event_message;
pub use graph::{Backend, Graph, backends};
pub use guess::way_back;
pub use infrastructure::{Infrastructure, MemberRow, StoreSummary, internal_address, is_simulated};
pub use kind::{Kind, Reference};
pub use lines::age;
pub use problem::{Commands, Guess, Offer, Problem, Rank, Unchecked, excerpt, roughly};
pub use rules::network::gateways::further_gateway_classes;
pub use rules::network::shared_ports::owner_of_ports;
pub use state::{Evidence, State};
