//! The time of a request, checked against the reach of the history.

use apiserver_core::call::Call;
use apiserver_core::journal::Reach;
use jiff::{SignedDuration, Timestamp};
use resources::Status;

use crate::history::api::Moment;

pub(super) fn resolve(call: &Call, asked: &Moment, reach: &Reach) -> Result<Timestamp, Status> {
    if !call.state.journal.settings.is_on {
        return Err(Status::bad_request(
            "this server records no changes, so it knows no earlier state; open a backup, or add --history to its flags for the future (`coracle cluster set NAME -- --history`)",
        ));
    }
    let now = call.state.registry.sources.now();
    let time = match (&asked.time, asked.seconds_ago) {
        (Some(time), None) => time
            .parse()
            .map_err(|_| Status::bad_request("to.time is not in the form of RFC 3339"))?,
        (None, Some(seconds)) => {
            now.checked_sub(SignedDuration::from_secs(seconds)).unwrap_or_default()
        }
        _ => return Err(Status::bad_request("give one of to.time and to.secondsAgo")),
    };
    // The server that has made the plan may have had another clock.
    if time > now && asked.revision.is_none() {
        return Err(Status::bad_request(format!(
            "{time:.0} is in the future: the server's time is {now:.0}"
        )));
    }
    if time.as_microsecond() < reach.recorded {
        return Err(Status::bad_request(format!(
            "the history does not reach back to {time:.0}; {}, and a backup may have an earlier one",
            earliest(reach)
        )));
    }
    Ok(Timestamp::from_microsecond(time.as_microsecond()).unwrap_or(time))
}

/// The time is rounded up, so that it is accepted as it is printed.
pub(super) fn earliest(reach: &Reach) -> String {
    let time = Timestamp::from_millisecond(reach.complete / 1000 + 1).unwrap_or_default();
    format!("the earliest state that it has whole is that of {time}")
}
