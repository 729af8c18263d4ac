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

/// Checks a schedule. A time zone in front (`TZ=UTC …`) is skipped.
pub(super) fn check(schedule: &str) -> Result<(), String> {
    let has_zone = schedule.starts_with("TZ=") || schedule.starts_with("CRON_TZ=");
    let schedule = match schedule.split_once(' ') {
        Some((_, rest)) if has_zone => rest.trim(),
        None if has_zone => return Err("invalid schedule format".to_owned()),
        _ => schedule,
    };
    if schedule.starts_with('@') {
        return check_descriptor(schedule);
    }
    let fields: Vec<&str> = schedule.split_whitespace().collect();
    if fields.len() != FIELDS.len() {
        let (count, shown) = (fields.len(), fields.join(" "));
        return Err(format!("expected exactly 5 fields, found {count}: [{shown}]"));
    }
    for (text, field) in fields.into_iter().zip(&FIELDS) {
        text.split(',')
            .filter(|range| !range.is_empty())
            .try_for_each(|range| field.check(range))?;
    }
    Ok(())
}

impl Field {
    /// Checks `number`, `number-number` or `*`, each with or without `/step`.
    fn check(&self, range: &str) -> Result<(), String> {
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

fn check_descriptor(text: &str) -> Result<(), String> {
    const NAMES: [&str; 7] =
        ["@yearly", "@annually", "@monthly", "@weekly", "@daily", "@midnight", "@hourly"];
    match text.strip_prefix("@every ") {
        Some(duration) => check_duration(duration)
            .map_err(|fault| format!("failed to parse duration {duration}: time: {fault}")),
        None if NAMES.contains(&text) => Ok(()),
        None => Err(format!("unrecognized descriptor: {text}")),
    }
}

/// Checks a duration of Go: `1h30m`, `1.5s`.
fn check_duration(text: &str) -> Result<(), String> {
    const UNITS: [&str; 8] = ["ns", "us", "µs", "μs", "ms", "s", "m", "h"];
    let mut rest = text.strip_prefix(['-', '+']).unwrap_or(text);
    if rest == "0" {
        return Ok(());
    }
    if rest.is_empty() {
        return Err(format!("invalid duration \"{text}\""));
    }
    while !rest.is_empty() {
        let is_number = |letter: char| letter.is_ascii_digit() || letter == '.';
        let unit = rest.trim_start_matches(is_number);
        let number = &rest[..rest.len() - unit.len()];
        if number.parse::<f64>().is_err() {
            return Err(format!("invalid duration \"{text}\""));
        }
        rest = unit.trim_start_matches(|letter: char| !is_number(letter));
        let unit = &unit[..unit.len() - rest.len()];
        if unit.is_empty() {
            return Err(format!("missing unit in duration \"{text}\""));
        }
        if !UNITS.contains(&unit) {
            return Err(format!("unknown unit \"{unit}\" in duration \"{text}\""));
        }
    }
    Ok(())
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
            assert_eq!(check(good), Ok(()), "{good}");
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
            assert_eq!(check(bad), Err(wanted.to_owned()), "{bad}");
        }
    }
}
