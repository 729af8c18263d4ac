//! Durations in Go's notation, as flags, configuration files and objects have them: `300ms`, `1h30m`, `-1.5h`.

use std::time::Duration;

const SECOND: u128 = 1_000_000_000;

/// Digits of a fraction that are read. Further ones are worth less than a nanosecond of an hour.
const FRACTION_DIGITS: usize = 18;

/// A text that is no duration.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{text:?} {}", fault.advice())]
pub struct Error {
    pub text: String,
    pub fault: Fault,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Fault {
    Malformed,
    MissingUnit,
    UnknownUnit(String),
    /// More nanoseconds than Go's `int64` holds.
    TooLong,
    Negative,
}

impl Fault {
    fn advice(&self) -> &'static str {
        match self {
            Self::Malformed | Self::MissingUnit => {
                "is not a duration: write for example 300ms, 5s or 1h30m"
            }
            Self::UnknownUnit(_) => "is not a duration: the units are ns, us, ms, s, m and h",
            Self::TooLong => "is longer than 292 years",
            Self::Negative => "must not be negative",
        }
    }
}

impl Error {
    /// The message of `time.ParseDuration` without its prefix, for answers that clients compare.
    pub fn go_message(&self) -> String {
        let text = &self.text;
        match &self.fault {
            Fault::MissingUnit => format!("missing unit in duration \"{text}\""),
            Fault::UnknownUnit(unit) => format!("unknown unit \"{unit}\" in duration \"{text}\""),
            Fault::Malformed | Fault::TooLong | Fault::Negative => {
                format!("invalid duration \"{text}\"")
            }
        }
    }
}

/// Parses a duration that is not negative. Fits clap's `value_parser`.
pub fn parse(text: &str) -> Result<Duration, Error> {
    let nanos = u64::try_from(parse_nanos(text)?);
    nanos.map(Duration::from_nanos).map_err(|_| Error { text: text.into(), fault: Fault::Negative })
}

/// Parses a duration of either sign into nanoseconds, as Go's `time.ParseDuration` does.
pub fn parse_nanos(text: &str) -> Result<i64, Error> {
    let signed = magnitude(text.strip_prefix(['-', '+']).unwrap_or(text)).and_then(|nanos| {
        i64::try_from(if text.starts_with('-') { -nanos } else { nanos })
            .map_err(|_| Fault::TooLong)
    });
    signed.map_err(|fault| Error { text: text.into(), fault })
}

fn magnitude(mut text: &str) -> Result<i128, Fault> {
    let is_numeric = |letter: char| letter.is_ascii_digit() || letter == '.';
    if text == "0" {
        return Ok(0);
    }
    let mut total: i128 = 0;
    loop {
        let (number, rest) = text.split_at(text.find(|c| !is_numeric(c)).unwrap_or(text.len()));
        let (unit, rest) = rest.split_at(rest.find(is_numeric).unwrap_or(rest.len()));
        total = total.checked_add(term(number, unit)?).ok_or(Fault::TooLong)?;
        if rest.is_empty() {
            return Ok(total);
        }
        text = rest;
    }
}

/// Nanoseconds of one number with its unit.
fn term(number: &str, unit: &str) -> Result<i128, Fault> {
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    if (whole.is_empty() && fraction.is_empty()) || fraction.contains('.') {
        return Err(Fault::Malformed);
    }
    let unit: i128 = match unit {
        "ns" => 1,
        // The micro sign, and the Greek letter.
        "us" | "µs" | "μs" => 1_000,
        "ms" => 1_000_000,
        "s" => 1_000_000_000,
        "m" => 60_000_000_000,
        "h" => 3_600_000_000_000,
        "" => return Err(Fault::MissingUnit),
        other => return Err(Fault::UnknownUnit(other.into())),
    };
    let value = |digits: &str| match digits {
        "" => Ok(0),
        digits => digits.parse::<u64>().map(i128::from).map_err(|_| Fault::TooLong),
    };
    let fraction = &fraction[..fraction.len().min(FRACTION_DIGITS)];
    Ok(value(whole)? * unit + value(fraction)? * unit / 10_i128.pow(fraction.len() as u32))
}

/// Formats a duration as Go's `Duration.String` does.
pub fn format(duration: Duration) -> String {
    let nanos = duration.as_nanos();
    match nanos {
        0 => "0s".to_owned(),
        1..1_000 => format!("{nanos}ns"),
        1_000..1_000_000 => format!("{}µs", decimal(nanos, 1_000)),
        1_000_000..SECOND => format!("{}ms", decimal(nanos, 1_000_000)),
        _ => {
            let minutes = duration.as_secs() / 60;
            let seconds = decimal(nanos % (60 * SECOND), SECOND);
            match (minutes / 60, minutes % 60) {
                (0, 0) => format!("{seconds}s"),
                (0, minutes) => format!("{minutes}m{seconds}s"),
                (hours, minutes) => format!("{hours}h{minutes}m{seconds}s"),
            }
        }
    }
}

/// Formats nanoseconds of either sign.
pub fn format_nanos(nanos: i64) -> String {
    let sign = if nanos < 0 { "-" } else { "" };
    format!("{sign}{}", format(Duration::from_nanos(nanos.unsigned_abs())))
}

/// `value / unit` without trailing zeros; `unit` is a power of ten.
fn decimal(value: u128, unit: u128) -> String {
    let (whole, fraction) = (value / unit, value % unit);
    if fraction == 0 {
        return whole.to_string();
    }
    let digits = unit.ilog10() as usize;
    format!("{whole}.{fraction:0digits$}").trim_end_matches('0').to_owned()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn durations_are_read_as_go_reads_them() {
        let rows = [
            ("0", 0),
            ("-0", 0),
            ("+2s", 2_000_000_000),
            ("1h30m", 5_400_000_000_000),
            ("1.5h", 5_400_000_000_000),
            (".5s", 500_000_000),
            ("5.s", 5_000_000_000),
            ("-5m", -300_000_000_000),
            ("1us1µs1μs", 3_000),
            ("0.3333333333333333333333h", 1_199_999_999_999),
            ("-9223372036854775808ns", i64::MIN),
        ];
        for (text, nanos) in rows {
            assert_eq!(parse_nanos(text), Ok(nanos), "{text}");
        }
    }

    #[test]
    fn a_refusal_names_its_fault() {
        let unknown = |unit: &str| Fault::UnknownUnit(unit.into());
        let rows = [
            ("", Fault::Malformed),
            ("-", Fault::Malformed),
            ("m", Fault::Malformed),
            (".s", Fault::Malformed),
            ("..5h", Fault::Malformed),
            ("5", Fault::MissingUnit),
            ("1s5", Fault::MissingUnit),
            ("5d", unknown("d")),
            ("1h 30m", unknown("h ")),
            ("1e3s", unknown("e")),
            ("9223372036854775808ns", Fault::TooLong),
            ("99999999999999999999999h", Fault::TooLong),
            ("-1s", Fault::Negative),
        ];
        for (text, fault) in rows {
            assert_eq!(parse(text).map_err(|error| error.fault), Err(fault), "{text:?}");
        }
    }

    #[test]
    fn durations_are_written_as_go_writes_them() {
        let rows = [
            (0, "0s"),
            (999, "999ns"),
            (1_500, "1.5µs"),
            (12_345_678, "12.345678ms"),
            (5_001_230_000, "5.00123s"),
            (-62_500_000_000, "-1m2.5s"),
            (3_600_000_000_000, "1h0m0s"),
        ];
        for (nanos, text) in rows {
            assert_eq!(format_nanos(nanos), text);
        }
    }

    proptest! {
        #[test]
        fn what_is_written_is_read_back(nanos: i64) {
            prop_assert_eq!(parse_nanos(&format_nanos(nanos)), Ok(nanos));
        }
    }
}
