//! The names of backups, which sort in the order of their making whatever the clock says.
//!
//! A name is the time. Each time the clock has gone back, a new round begins, whose number comes first:
//! `20270301-120000-000`, then `r00001-19700101-000030-000`.

use std::time::Duration;

use jiff::Timestamp;

/// Round and time. `None` for a name that a user has given.
pub fn parse(name: &str) -> Option<(u32, Timestamp)> {
    let (round, stamp) =
        name.strip_prefix('r').and_then(|rest| rest.split_once('-')).unwrap_or(("0", name));
    let (day, time) = stamp.split_once('-')?;
    Some((round.parse().ok()?, format!("{day}T{}Z", time.replace('-', ".")).parse().ok()?))
}

fn latest(names: &[String]) -> Option<(u32, Timestamp)> {
    names.iter().filter_map(|name| parse(name)).max()
}

/// The name of a backup that is made at the time `stamp`.
pub fn next(names: &[String], stamp: &str) -> String {
    let times = latest(names).zip(parse(stamp));
    match times.map_or(0, |((round, last), (_, now))| round.saturating_add((now <= last).into())) {
        0 => stamp.to_owned(),
        round => format!("r{round:05}-{stamp}"),
    }
}

/// The rest of the interval since the latest backup. A board without a clock starts at about the same time
/// after each boot, so the distance counts in both directions.
pub fn until_due(names: &[String], now: Timestamp, interval: Duration) -> Duration {
    let age = latest(names).map_or(interval, |(_, time)| now.duration_since(time).unsigned_abs());
    interval.saturating_sub(age)
}
