//! Parser of a CronJob's schedule, with the messages of the library that upstream uses.
//!
//! ```text
//! minute hour day-of-month month day-of-week
//! @yearly @annually @monthly @weekly @daily @midnight @hourly
//! @every 1h30m
//! ```

const MONTHS: [&str; 12] =
    ["jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"];
const DAYS: [&str; 7] = ["sun", "mon", "tue", "wed", "thu", "fri", "sat"];

/// A field of the schedule: its limits, and names that stand for the numbers from the lower one up.
struct Field {
    min: u64,
    max: u64,
    names: &'static [&'static str],
}

const FIELDS: [Field; 5] = [
    Field { min: 0, max: 59, names: &[] },
    Field { min: 0, max: 23, names: &[] },
    Field { min: 1, max: 31, names: &[] },
    Field { min: 1, max: 12, names: &MONTHS },
    Field { min: 0, max: 6, names: &DAYS },
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Schedule {
    /// Minute, hour, day of the month, month, day of the week.
    Calendar([Values; 5]),
    /// An interval of at least one second.
    Every { seconds: i64 },
}

/// The values that one field allows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Values {
    bits: u64,
    /// True if written as `*` or `?`. Unless one of the two day fields is, either may match.
    pub is_wildcard: bool,
}

impl Values {
    pub fn contains(self, value: i8) -> bool {
        (0..64).contains(&value) && (self.bits >> value) & 1 == 1
    }
}

/// Parses a schedule. A time zone in front (`TZ=UTC …`) is skipped.
pub fn parse(schedule: &str) -> Result<Schedule, String> {
    let has_zone = schedule.starts_with("TZ=") || schedule.starts_with("CRON_TZ=");
    let schedule = match schedule.split_once(' ') {
        Some((_, rest)) if has_zone => rest.trim(),
        None if has_zone => return Err("invalid schedule format".to_owned()),
        _ => schedule,
    };
    if schedule.starts_with('@') {
        return parse_descriptor(schedule);
    }
    let fields: Vec<&str> = schedule.split_whitespace().collect();
    if fields.len() != FIELDS.len() {
        let (count, shown) = (fields.len(), fields.join(" "));
        return Err(format!("expected exactly 5 fields, found {count}: [{shown}]"));
    }
    let mut values = [Values::default(); 5];
    for ((text, field), values) in fields.into_iter().zip(&FIELDS).zip(&mut values) {
        for range in text.split(',').filter(|range| !range.is_empty()) {
            field.add(range, values)?;
        }
    }
    Ok(Schedule::Calendar(values))
}

impl Field {
    /// Adds `number`, `number-number` or `*`, each with or without `/step`.
    fn add(&self, range: &str, values: &mut Values) -> Result<(), String> {
        let mut parts = range.split('/');
        let (limits, step) = (parts.next().unwrap_or_default(), parts.next());
        let bounds: Vec<&str> = limits.split('-').collect();
        let (start, mut end) = match bounds[..] {
            ["*" | "?", ..] => (self.min, self.max),
            [only] => (self.number(only)?, self.number(only)?),
            [start, end] => (self.number(start)?, self.number(end)?),
            _ => return Err(format!("too many hyphens: {range}")),
        };
        if parts.next().is_some() {
            return Err(format!("too many slashes: {range}"));
        }
        let step = step.map(parse_number).transpose()?;
        if step.is_some() && bounds.len() == 1 {
            end = self.max;
        }
        let (min, max) = (self.min, self.max);
        if start < min {
            return Err(format!("beginning of range ({start}) below minimum ({min}): {range}"));
        }
        if end > max {
            return Err(format!("end of range ({end}) above maximum ({max}): {range}"));
        }
        if start > end {
            return Err(format!(
                "beginning of range ({start}) beyond end of range ({end}): {range}"
            ));
        }
        if step == Some(0) {
            return Err(format!("step of range should be a positive number: {range}"));
        }
        let step = step.unwrap_or(1);
        values.is_wildcard |= step == 1 && matches!(bounds[0], "*" | "?");
        for value in (start..=end).filter(|value| (value - start).is_multiple_of(step)) {
            values.bits |= 1 << value;
        }
        Ok(())
    }

    fn number(&self, text: &str) -> Result<u64, String> {
        match (self.min..).zip(self.names).find(|(_, name)| text.eq_ignore_ascii_case(name)) {
            Some((number, _)) => Ok(number),
            None => parse_number(text),
        }
    }
}

fn parse_number(text: &str) -> Result<u64, String> {
    let number: i64 = text.parse().map_err(|error: std::num::ParseIntError| {
        let cause = match error.kind() {
            std::num::IntErrorKind::PosOverflow | std::num::IntErrorKind::NegOverflow => {
                "value out of range"
            }
            _ => "invalid syntax",
        };
        format!("failed to parse int from {text}: strconv.Atoi: parsing \"{text}\": {cause}")
    })?;
    u64::try_from(number).map_err(|_| format!("negative number ({number}) not allowed: {text}"))
}

fn parse_descriptor(text: &str) -> Result<Schedule, String> {
    if let Some(duration) = text.strip_prefix("@every ") {
        let nanos = base::duration::parse_nanos(duration).map_err(|error| {
            format!("failed to parse duration {duration}: time: {}", error.go_message())
        })?;
        return Ok(Schedule::Every { seconds: (nanos / 1_000_000_000).max(1) });
    }
    match text {
        "@yearly" | "@annually" => parse("0 0 1 1 *"),
        "@monthly" => parse("0 0 1 * *"),
        "@weekly" => parse("0 0 * * 0"),
        "@daily" | "@midnight" => parse("0 0 * * *"),
        "@hourly" => parse("0 * * * *"),
        _ => Err(format!("unrecognized descriptor: {text}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn schedules() {
        for good in [
            "*/5 * * * *",
            "0 0 * * MON-fri",
            "0 0 1,15 jan ?",
            "5/10 * * * *",
            "@hourly",
            "@every 1h30m",
            "TZ=UTC 0 0 * * *",
        ] {
            assert_eq!(parse(good).err(), None, "{good}");
        }
        for (bad, wanted) in [
            ("* * * *", "expected exactly 5 fields, found 4: [* * * *]"),
            ("60 * * * *", "end of range (60) above maximum (59): 60"),
            ("0 0 0 * *", "beginning of range (0) below minimum (1): 0"),
            ("*/0 * * * *", "step of range should be a positive number: */0"),
            ("30-10 * * * *", "beginning of range (30) beyond end of range (10): 30-10"),
            (
                "0 0 L * *",
                "failed to parse int from L: strconv.Atoi: parsing \"L\": invalid syntax",
            ),
            ("1-2-3 * * * *", "too many hyphens: 1-2-3"),
            ("@often", "unrecognized descriptor: @often"),
            ("@every 5", "failed to parse duration 5: time: missing unit in duration \"5\""),
            ("@every x", "failed to parse duration x: time: invalid duration \"x\""),
        ] {
            assert_eq!(parse(bad), Err(wanted.to_owned()), "{bad}");
        }
    }
}
