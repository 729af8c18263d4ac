//! Conditions of statuses.

use base::text::cut;
use serde::{Deserialize, Serialize};

use super::views::{List, Text};

/// A status has many conditions, and the whole object a limit.
const MAX_MESSAGE_CHARS: usize = 600;

#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Condition {
    #[serde(rename = "type")]
    pub type_: Text,
    pub status: Text,
    pub reason: Text,
    pub message: Text,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub observed_generation: Option<i64>,
    pub last_transition_time: Option<Text>,
}

/// The cause of a condition that is not as it should be.
#[derive(Clone, Debug, PartialEq)]
pub struct Flaw {
    pub reason: &'static str,
    /// With the way out.
    pub message: String,
}

pub fn flaw(reason: &'static str, message: impl Into<String>) -> Flaw {
    Flaw { reason, message: message.into() }
}

impl Flaw {
    /// Names the field in which it lies.
    pub fn at(self, field: impl std::fmt::Display) -> Self {
        Self { message: format!("{field}: {}", self.message), ..self }
    }
}

impl Condition {
    pub fn new(type_: &str, is_true: bool, reason: &str, message: &str) -> Self {
        Self {
            type_: type_.into(),
            status: if is_true { "True" } else { "False" }.into(),
            reason: reason.into(),
            message: cut(message, MAX_MESSAGE_CHARS).into(),
            ..Self::default()
        }
    }

    /// True without a flaw, and then its reason is its type.
    pub fn unless(type_: &str, flaw: Option<&Flaw>) -> Self {
        match flaw {
            None => Self::new(type_, true, type_, ""),
            Some(Flaw { reason, message }) => Self::new(type_, false, reason, message),
        }
    }

    /// A condition that is only there with a flaw, and then true.
    pub fn given(type_: &str, flaw: Option<&Flaw>) -> Option<Self> {
        flaw.map(|Flaw { reason, message }| Self::new(type_, true, reason, message))
    }

    /// Gives a condition without a message this one.
    pub fn noting(mut self, note: Option<&str>) -> Self {
        if let Some(note) = note.filter(|_| self.message.is_empty()) {
            self.message = cut(note, MAX_MESSAGE_CHARS).into();
        }
        self
    }

    pub fn is_true(&self) -> bool {
        &*self.status == "True"
    }

    pub fn is_fault_of_route(&self) -> bool {
        self.is_true() == (&*self.type_ == "PartiallyInvalid")
    }
}

/// The conditions to store. Each keeps its time while its status stays, and so do those that others have added,
/// whose types have a domain.
pub fn settle(
    wanted: impl IntoIterator<Item = Condition>,
    stored: &[Condition],
    generation: Option<i64>,
) -> List<Condition> {
    let complete = |mut new: Condition| {
        let same = stored.iter().find(|old| (&old.type_, &old.status) == (&new.type_, &new.status));
        let now = || jiff::Timestamp::now().strftime("%Y-%m-%dT%H:%M:%SZ").to_string().into();
        new.last_transition_time =
            same.and_then(|old| old.last_transition_time.clone()).or_else(|| Some(now()));
        Condition { observed_generation: generation, ..new }
    };
    let foreign = stored.iter().filter(|old| old.type_.contains('/')).cloned();
    wanted.into_iter().map(complete).chain(foreign).collect()
}
