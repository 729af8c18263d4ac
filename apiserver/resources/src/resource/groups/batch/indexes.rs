//! Sets of indexes of an indexed Job as text: `0,2-4`.

/// Parses intervals in increasing order, each below `completions`.
pub(super) fn parse(text: &str, completions: i64) -> Result<Vec<(i64, i64)>, String> {
    let mut intervals: Vec<(i64, i64)> = Vec::new();
    if text.is_empty() {
        return Ok(intervals);
    }
    for interval in text.split(',') {
        let (first, last) = parse_interval(interval, completions)?;
        if let Some((_, previous)) = intervals.last().filter(|(_, previous)| *previous >= first) {
            return Err(not_increasing(*previous, first));
        }
        intervals.push((first, last));
    }
    Ok(intervals)
}

/// Number of indexes in the intervals.
pub(super) fn count(intervals: &[(i64, i64)]) -> i64 {
    intervals.iter().map(|(first, last)| last - first + 1).sum()
}

/// The first index that is in both sets.
pub(super) fn overlap(a: &[(i64, i64)], b: &[(i64, i64)]) -> Option<i64> {
    let common = a.iter().filter_map(|(first, last)| {
        let other = b.iter().find(|(start, end)| first <= end && start <= last)?;
        Some(*first.max(&other.0))
    });
    common.min()
}

fn parse_interval(interval: &str, completions: i64) -> Result<(i64, i64), String> {
    let index = |text: &str| {
        let index: i64 = text
            .parse()
            .map_err(|_| format!("cannot convert string to integer for index: \"{text}\""))?;
        if index >= completions { Err(format!("too large index: \"{text}\"")) } else { Ok(index) }
    };
    let mut limits = interval.split('-');
    match (limits.next(), limits.next(), limits.next()) {
        (Some(first), Some(last), None) => match (index(first)?, index(last)?) {
            (first, last) if first >= last => Err(not_increasing(first, last)),
            limits => Ok(limits),
        },
        (Some(only), None, _) => index(only).map(|index| (index, index)),
        _ => Err(format!(
            "the fragment \"{interval}\" violates the requirement that an index interval can have \
             at most two parts separated by '-'"
        )),
    }
}

fn not_increasing(previous: i64, current: i64) -> String {
    format!("non-increasing order, previous: {previous}, current: {current}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sets() {
        let parse = |text: &str| parse(text, 10);
        assert_eq!(parse(""), Ok(vec![]));
        assert_eq!(parse("0,2-4"), Ok(vec![(0, 0), (2, 4)]));
        assert_eq!(count(&[(0, 0), (2, 4)]), 4);
        for (text, wanted) in [
            ("x", "cannot convert string to integer for index: \"x\""),
            ("5-10", "too large index: \"10\""),
            ("4-2", "non-increasing order, previous: 4, current: 2"),
            ("3,3", "non-increasing order, previous: 3, current: 3"),
        ] {
            assert_eq!(parse(text), Err(wanted.to_owned()), "{text}");
        }
        assert!(parse("1-2-3").is_err_and(|error| error.starts_with("the fragment \"1-2-3\"")));
        assert_eq!(overlap(&[(0, 1), (4, 6)], &[(2, 3), (5, 9)]), Some(5));
        assert_eq!(overlap(&[(0, 1)], &[(2, 3)]), None);
    }
}
