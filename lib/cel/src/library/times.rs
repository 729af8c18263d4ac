//! Parts of times and durations: `time.getHours('Europe/Berlin')`.

use jiff::civil::{DateTime, Weekday};

use super::{Function, function};
use crate::failure::Failure;
use crate::value::{Outcome, Value};

macro_rules! part_of_time {
    ($name:literal, $id:literal, $part:expr) => {
        function(
            $name,
            &[concat!($id, " timestamp.() int"), concat!($id, "_with_tz timestamp.(string) int")],
            |args| part(args, $part),
        )
    };
}

macro_rules! part_of_both {
    ($name:literal, $unit:literal, $nanos:literal, $part:expr) => {
        function(
            $name,
            &[
                concat!("timestamp_to_", $unit, " timestamp.() int"),
                concat!("timestamp_to_", $unit, "_with_tz timestamp.(string) int"),
                concat!("duration_to_", $unit, " duration.() int"),
            ],
            |args| unit(args, $nanos, $part),
        )
    };
}

/// Months and days count from 0, but in `getDate`.
pub const FUNCTIONS: &[Function] = &[
    part_of_time!("getFullYear", "timestamp_to_year", |time| time.year().into()),
    part_of_time!("getMonth", "timestamp_to_month", |time| i64::from(time.month()) - 1),
    part_of_time!("getDayOfYear", "timestamp_to_day_of_year", |time| {
        i64::from(time.day_of_year()) - 1
    }),
    part_of_time!("getDayOfMonth", "timestamp_to_day_of_month", |time| i64::from(time.day()) - 1),
    part_of_time!("getDate", "timestamp_to_day_of_month_1_based", |time| time.day().into()),
    part_of_time!("getDayOfWeek", "timestamp_to_day_of_week", |time| {
        time.weekday().since(Weekday::Sunday).into()
    }),
    part_of_both!("getHours", "hours", 3_600_000_000_000, |time| time.hour().into()),
    part_of_both!("getMinutes", "minutes", 60_000_000_000, |time| time.minute().into()),
    part_of_both!("getSeconds", "seconds", 1_000_000_000, |time| time.second().into()),
    part_of_both!("getMilliseconds", "milliseconds", 1_000_000, |time| time.millisecond().into()),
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
