//! Stop signals: names and numbers as Docker and containerd take them.

use nix::sys::signal::Signal;

/// The C library keeps the kernel's first two real-time signals for itself.
const RTMIN: i32 = 34;
const RTMAX: i32 = 64;

/// Names that nix does not know.
const ALIASES: [(&str, i32); 5] =
    [("IOT", 6), ("CLD", 17), ("POLL", 29), ("RTMIN", RTMIN), ("RTMAX", RTMAX)];

/// The number of `SIGTERM`, `term`, `15`, `SIGRTMIN+3` or `RTMAX-1`. `None` if it is not a signal.
pub(crate) fn number(text: &str) -> Option<i32> {
    let is_signal = |number: &i32| (1..=RTMAX).contains(number);
    if let Ok(number) = text.parse::<i32>() {
        return Some(number).filter(is_signal);
    }
    let upper = text.to_ascii_uppercase();
    let name = upper.strip_prefix("SIG").unwrap_or(&upper);
    if let Some(offset) = name.strip_prefix("RTMIN+") {
        return Some(RTMIN + offset.parse::<u8>().ok().map(i32::from)?).filter(is_signal);
    }
    if let Some(offset) = name.strip_prefix("RTMAX-") {
        let number = RTMAX - offset.parse::<u8>().ok().map(i32::from)?;
        return Some(number).filter(|number| *number >= RTMIN);
    }
    let alias = ALIASES.iter().find(|(known, _)| *known == name).map(|(_, number)| *number);
    alias.or_else(|| format!("SIG{name}").parse::<Signal>().ok().map(|signal| signal as i32))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn signals_are_names_numbers_and_offsets() {
        for (text, expected) in [
            ("SIGTERM", Some(15)),
            ("quit", Some(3)),
            ("SIGCLD", Some(17)),
            ("9", Some(9)),
            ("37", Some(37)),
            ("SIGRTMIN+3", Some(37)),
            ("rtmin+30", Some(64)),
            ("RTMIN+31", None),
            ("SIGRTMAX-14", Some(50)),
            ("RTMAX", Some(64)),
            ("RTMAX-31", None),
            ("SIGNOTHING", None),
            ("SIGRTMIN+", None),
            ("0", None),
            ("65", None),
            ("-1", None),
            ("", None),
        ] {
            assert_eq!(number(text), expected, "{text:?}");
        }
    }
}
