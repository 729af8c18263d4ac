//! Errors of Go's `time.Parse` for RFC 3339.

/// A part of a layout, as Go writes it.
enum Part {
    Literal(&'static str),
    /// Digits, with the largest value that they may have.
    Number {
        layout: &'static str,
        name: &'static str,
        largest: u32,
    },
    /// The fraction of a second. Go takes one after any seconds; a layout can require all digits.
    Fraction(&'static str),
    Zone,
}

const RFC3339: &str = "2006-01-02T15:04:05Z07:00";
const RFC3339_MICRO: &str = "2006-01-02T15:04:05.000000Z07:00";

/// The text of the error, or `None` if the text has the form of a time: with microseconds, exactly
/// six digits after the seconds are required.
pub fn time_fault(text: &str, with_micros: bool) -> Option<String> {
    use Part::{Fraction, Literal, Number, Zone};
    let (layout, fraction) = if with_micros { (RFC3339_MICRO, ".000000") } else { (RFC3339, "") };
    let number = |layout, name, largest| Number { layout, name, largest };
    let parts = [
        number("2006", "year", 9999),
        Literal("-"),
        number("01", "month", 12),
        Literal("-"),
        number("02", "day", 31),
        Literal("T"),
        number("15", "hour", 23),
        Literal(":"),
        number("04", "minute", 59),
        Literal(":"),
        number("05", "second", 59),
        Fraction(fraction),
        Zone,
    ];
    let mut rest = text;
    for part in &parts {
        match part.parse(rest) {
            Ok(after) => rest = after,
            Err(Fault::Form(expected)) => {
                return Some(format!(
                    "parsing time {text:?} as {layout:?}: cannot parse {rest:?} as {expected:?}"
                ));
            }
            Err(Fault::Range(name)) => {
                return Some(format!("parsing time {text:?}: {name} out of range"));
            }
        }
    }
    (!rest.is_empty()).then(|| format!("parsing time {text:?}: extra text: {rest:?}"))
}

enum Fault {
    Form(&'static str),
    Range(&'static str),
}

impl Part {
    /// The text after this part.
    fn parse<'t>(&self, text: &'t str) -> Result<&'t str, Fault> {
        match self {
            Self::Literal(literal) => text.strip_prefix(literal).ok_or(Fault::Form(literal)),
            Self::Number { layout, name, largest } => {
                let (digits, rest) = digits(text, layout.len()).ok_or(Fault::Form(layout))?;
                let value: u32 = digits.parse().map_err(|_| Fault::Form(layout))?;
                let least = u32::from(matches!(*name, "month" | "day"));
                if (least..=*largest).contains(&value) { Ok(rest) } else { Err(Fault::Range(name)) }
            }
            Self::Fraction("") => Ok(match text.strip_prefix(['.', ',']) {
                Some(rest) if rest.starts_with(|letter: char| letter.is_ascii_digit()) => {
                    rest.trim_start_matches(|letter: char| letter.is_ascii_digit())
                }
                _ => text,
            }),
            Self::Fraction(layout) => {
                let fraction = text.strip_prefix('.').and_then(|rest| digits(rest, 6));
                fraction.map(|(_, rest)| rest).ok_or(Fault::Form(layout))
            }
            Self::Zone => {
                const ZONE: Fault = Fault::Form("Z07:00");
                if let Some(rest) = text.strip_prefix('Z') {
                    return Ok(rest);
                }
                let rest = text.strip_prefix(['+', '-']).ok_or(ZONE)?;
                let (_, rest) = digits(rest, 2).ok_or(ZONE)?;
                let (_, rest) = digits(rest.strip_prefix(':').ok_or(ZONE)?, 2).ok_or(ZONE)?;
                Ok(rest)
            }
        }
    }
}

/// Exactly `count` digits, and the text after them.
fn digits(text: &str, count: usize) -> Option<(&str, &str)> {
    let (digits, rest) = text.split_at_checked(count)?;
    digits.bytes().all(|byte| byte.is_ascii_digit()).then_some((digits, rest))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn faults_read_as_gos() {
        let rows = [
            ("2026-01-02T03:04:05Z", None),
            ("2026-01-02T03:04:05.123456789+01:00", None),
            ("yesterday", Some("cannot parse \"yesterday\" as \"2006\"")),
            ("", Some("cannot parse \"\" as \"2006\"")),
            ("2026-01-02", Some("cannot parse \"\" as \"T\"")),
            ("2026-01-02 03:04:05Z", Some("cannot parse \" 03:04:05Z\" as \"T\"")),
            ("2026-01-02T03:04:05", Some("cannot parse \"\" as \"Z07:00\"")),
            ("2026-13-02T03:04:05Z", Some("month out of range")),
            ("2026-01-02T03:04:05Zx", Some("extra text: \"x\"")),
        ];
        for (text, expected) in rows {
            let fault = time_fault(text, false);
            assert_eq!(fault.is_some(), expected.is_some(), "{text}");
            assert!(fault.unwrap_or_default().ends_with(expected.unwrap_or_default()), "{text}");
        }
        assert_eq!(time_fault("2026-01-02T03:04:05.000001Z", true), None);
        assert_eq!(
            time_fault("2026-01-01T00:00:00Z", true).as_deref(),
            Some(
                "parsing time \"2026-01-01T00:00:00Z\" as \"2006-01-02T15:04:05.000000Z07:00\": \
                 cannot parse \"Z\" as \".000000\""
            )
        );
    }
}
