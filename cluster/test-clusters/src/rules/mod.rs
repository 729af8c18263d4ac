//! The rules document: one list for each control that plays rules, such as `pods:` and `faults:`.

mod book;
mod command;

pub use self::book::{Rule, RuleBook};
pub use self::command::{RulesCommand, parse, read};
