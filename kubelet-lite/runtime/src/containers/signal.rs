//! Stop signals: names and numbers as Docker and containerd take them.

/// The C library keeps the kernel's first two real-time signals for itself.
const RTMIN: i32 = 34;
const RTMAX: i32 = 64;

const NAMED: [(&str, i32); 36] = [
    ("HUP", 1),
    ("INT", 2),
    ("QUIT", 3),
    ("ILL", 4),
    ("TRAP", 5),
    ("ABRT", 6),
    ("IOT", 6),
    ("BUS", 7),
    ("FPE", 8),
    ("KILL", 9),
    ("USR1", 10),
    ("SEGV", 11),
    ("USR2", 12),
    ("PIPE", 13),
    ("ALRM", 14),
    ("TERM", 15),
    ("STKFLT", 16),
    ("CHLD", 17),
    ("CLD", 17),
    ("CONT", 18),
    ("STOP", 19),
    ("TSTP", 20),
    ("TTIN", 21),
    ("TTOU", 22),
    ("URG", 23),
    ("XCPU", 24),
    ("XFSZ", 25),
    ("VTALRM", 26),
    ("PROF", 27),
    ("WINCH", 28),
    ("IO", 29),
    ("POLL", 29),
    ("PWR", 30),
    ("SYS", 31),
    ("RTMIN", RTMIN),
    ("RTMAX", RTMAX),
];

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
    NAMED.iter().find(|(known, _)| *known == name).map(|(_, number)| *number)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn signals_are_names_numbers_and_offsets() {
        for (text, expected) in [
            ("SIGTERM", Some(15)),
            ("quit", Some(3)),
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
