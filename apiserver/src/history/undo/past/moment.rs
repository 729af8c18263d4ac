//! The time of a request, checked against the reach of the history.

use apiserver_core::call::Call;
use apiserver_core::journal::Reach;
use jiff::{SignedDuration, Timestamp};
use resources::Status;

use crate::history::api::Moment;

/// An age below which the history is more likely new than cut by its limits.
const YOUNG: SignedDuration = SignedDuration::from_hours(1);

pub(super) fn resolve(call: &Call, asked: &Moment, reach: &Reach) -> Result<Timestamp, Status> {
    if !call.state.journal.settings.is_on {
        return Err(Status::bad_request(
            "this server records no changes, so it knows no earlier state; open a backup, or add --history to its flags for the future (`coracle cluster set -- --history`)",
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
        return Err(Status::bad_request(out_of_reach(time, now, reach)));
    }
    Ok(Timestamp::from_microsecond(time.as_microsecond()).unwrap_or(time))
}

/// A history that has dropped nothing is as old as its cluster, or as its restore.
fn out_of_reach(time: Timestamp, now: Timestamp, reach: &Reach) -> String {
    let age = SignedDuration::from_secs((now.as_microsecond() - reach.recorded) / 1_000_000);
    let first = first_whole_state(reach);
    let cause = if reach.recorded == reach.complete && age < YOUNG {
        format!("this cluster has kept one for only {age:#}")
    } else {
        "a backup may have that state".to_owned()
    };
    format!(
        "the history does not reach back to {time:.0}: {cause}; `--to {first}` gives the earliest state that it has whole"
    )
}

pub(super) fn earliest(reach: &Reach) -> String {
    format!("the earliest state that it has whole is that of {}", first_whole_state(reach))
}

/// The time is rounded up, so that it is accepted as it is printed.
fn first_whole_state(reach: &Reach) -> Timestamp {
    Timestamp::from_millisecond(reach.complete / 1000 + 1).unwrap_or_default()
}
