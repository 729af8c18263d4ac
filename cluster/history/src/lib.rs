//! `coracle history` and `coracle undo`: clients of [`apiserver::history`] that need nothing but a kubeconfig.

mod access;
mod bin;
mod connection;
mod healthy;
mod list;
mod lookup;
mod outcome;
mod page;
mod plan;
mod plan_text;
mod proposal;
mod purge;
mod selectors;
mod text;
mod time;
mod undo;
mod wait;

pub use access::{Access, Chosen};
pub use connection::{Connection, Error, Transport, encode, path};
pub use healthy::confine;
pub use list::{Arguments as HistoryArguments, run as history};
pub use plan::{Consent, Data, Expectation, Verdict, await_workloads, restore};
pub use proposal::{Outcome, Outdated, Proposal};
pub use text::{notes, reach, sentence};
pub use undo::{Arguments as UndoArguments, run as undo};
pub use wait::{FindHindrances, Hindrance, Observer, Readiness};
