//! The main checker: assigns a cause to each revision, replays them, and compares every answer.
//!
//! The store's revisions are a total order, so no search is needed where they are known: each
//! revision has one cause, identified by its acknowledgement or by its values. The causes are
//! replayed in order through the model, and every answer is compared with the replay. Ambiguous
//! causes (which of two unanswered deletions was it?) are tried in turn, within a limit.

mod attribute;
mod candidates;
mod diagnosis;
mod observations;
mod real_time;
mod replay;
mod sightings;
mod timeline;

pub(super) use attribute::check;
pub(super) use diagnosis::describe;
pub(super) use real_time::{check as check_real_time, is_linearizable};
pub(super) use timeline::{Cause, Timeline};
