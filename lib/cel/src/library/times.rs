//! Parts of times and durations: `time.getHours('Europe/Berlin')`.

use jiff::civil::{DateTime, Weekday};

use super::Function;
use crate::failure::Failure;
use crate::value::{Outcome, Value};

macro_rules! part_of_time {
    ($name:literal, $id:literal, $call:ident) => {
        Function {
            name: $name,
            signatures: &[
                concat!($id, " timestamp.() int"),
                concat!($id, "_with_tz timestamp.(string) int"),
            ],
            call: $call,
        }
    };
}

macro_rules! part_of_both {
    ($name:literal, $unit:literal, $call:ident) => {
        Function {
            name: $name,
            signatures: &[
                concat!("timestamp_to_", $unit, " timestamp.() int"),
                concat!("timestamp_to_", $unit, "_with_tz timestamp.(string) int"),
                concat!("duration_to_", $unit, " duration.() int"),
            ],
            call: $call,
        }
    };
}

pub const FUNCTIONS: &[Function] = &[
    part_of_time!("getFullYear", "timestamp_to_year", full_year),
    part_of_time!("getMonth", "timestamp_to_month", month),
    part_of_time!("getDayOfYear", "timestamp_to_day_of_year", day_of_year),
    part_of_time!("getDayOfMonth", "timestamp_to_day_of_month", day_of_month),
    part_of_time!("getDate", "timestamp_to_day_of_month_1_based", date),
    part_of_time!("getDayOfWeek", "timestamp_to_day_of_week", day_of_week),
    part_of_both!("getHours", "hours", hours),
    part_of_both!("getMinutes", "minutes", minutes),
    part_of_both!("getSeconds", "seconds", seconds),
    part_of_both!("getMilliseconds", "milliseconds", milliseconds),
];

/// A part of a time, in UTC if no zone is given.
fn part<'a>(args: &[Value<'a>], part: impl Fn(DateTime) -> i64) -> Outcome<'a> {
    let (time, zone) = match args {
        [Value::Timestamp(time)] => (time, ""),
        [Value::Timestamp(time), Value::String(zone)] => (time, &**zone),
        _ => return Err(Failure::NoOverload),
    };
    let local = time.in_zone(zone).map_err(Failure::new)?;
    Ok(Value::Int(part(local)))
}

/// The same of a duration: the whole of it in that unit.
fn unit<'a>(args: &[Value<'a>], nanos: i64, of_time: impl Fn(DateTime) -> i64) -> Outcome<'a> {
    match args {
        [Value::Duration(duration)] => Ok(Value::Int(duration / nanos)),
        args => part(args, of_time),
    }
}

fn full_year<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    part(args, |time| time.year().into())
}

/// From 0, as everywhere below but in `getDate`.
fn month<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    part(args, |time| i64::from(time.month()) - 1)
}

fn day_of_year<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    part(args, |time| i64::from(time.day_of_year()) - 1)
}

fn day_of_month<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    part(args, |time| i64::from(time.day()) - 1)
}

fn date<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    part(args, |time| time.day().into())
}

fn day_of_week<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    part(args, |time| time.weekday().since(Weekday::Sunday).into())
}

fn hours<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    unit(args, 3_600_000_000_000, |time| time.hour().into())
}

fn minutes<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    unit(args, 60_000_000_000, |time| time.minute().into())
}

fn seconds<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    unit(args, 1_000_000_000, |time| time.second().into())
}

fn milliseconds<'a>(args: &[Value<'a>]) -> Outcome<'a> {
    unit(args, 1_000_000, |time| time.millisecond().into())
}
