//! Limits of what an expression makes.
//!
//! Costs follow from what functions read, and count what a list refers to once. A short expression
//! could so make more than memory holds; here it ends as one that costs too much.

use super::{Outcome, Value};
use crate::CALL_LIMIT;
use crate::failure::Failure;

/// Greatest number of values in a list or map, with all that is in them.
const MAX_VALUES: u64 = CALL_LIMIT;

/// Greatest number of bytes of a text. To read one costs as much as an evaluation may.
const MAX_TEXT: usize = 10 * CALL_LIMIT as usize;

/// Bytes that a text can still have.
pub struct Room(usize);

impl Default for Room {
    fn default() -> Self {
        Room(MAX_TEXT)
    }
}

impl Room {
    pub fn take(&mut self, bytes: usize) -> Result<(), Failure> {
        self.0 = self.0.checked_sub(bytes).ok_or(Failure::OverBudget)?;
        Ok(())
    }
}

impl<'a> Value<'a> {
    /// The number of values that an expression put together here.
    pub(super) fn weight(&self) -> u64 {
        match self {
            Value::List(list) => list.weight(),
            Value::Map(map) => map.weight(),
            Value::Optional(Some(value)) => value.weight(),
            _ => 1,
        }
    }

    /// The value, if it is not too large.
    pub(crate) fn bounded(self) -> Outcome<'a> {
        if self.weight() > MAX_VALUES { Err(Failure::OverBudget) } else { Ok(self) }
    }
}
