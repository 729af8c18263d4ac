//! The difference of two texts in the unified format of `diff -u`, by Myers' algorithm.

use std::ops::Range;

/// Unchanged lines on each side of a changed one.
const CONTEXT: usize = 2;
/// Lines of a text that is compared. Longer texts are shown whole, in place of hunks.
const MAX_LINES: usize = 50_000;
/// Comparisons of lines in all texts of an object, which suffice for some 900 changed ones. The search keeps at most a
/// word for each.
pub(super) const MAX_STEPS: usize = 500_000;

struct Edit {
    /// `-`, `+` or a space.
    sign: char,
    /// The numbers of the lines that precede it in each text.
    old: usize,
    new: usize,
}

/// The lines of the hunks, with their headers. `None` if the texts are too long, or use up the `steps` that are left.
pub(super) fn unified(old: &str, new: &str, steps: &mut usize) -> Option<Vec<String>> {
    let old = split(old)?;
    let new = split(new)?;
    let edits = edits(&old, &new, steps)?;
    let mut lines = Vec::new();
    for range in ranges(&edits) {
        let hunk = &edits[range];
        let span = |start: usize, other: char| {
            let count = hunk.iter().filter(|edit| edit.sign != other).count();
            format!("{},{count}", start + usize::from(count > 0))
        };
        lines.push(format!("@@ -{} +{} @@", span(hunk[0].old, '+'), span(hunk[0].new, '-')));
        for edit in hunk {
            let line = if edit.sign == '+' { new[edit.new] } else { old[edit.old] };
            lines.push(format!("{}{}", edit.sign, line.trim_end_matches('\n')));
            if edit.sign != ' ' && !line.ends_with('\n') {
                lines.push("\\ No newline at end of file".to_owned());
            }
        }
    }
    Some(lines)
}

fn split(text: &str) -> Option<Vec<&str>> {
    let lines: Vec<&str> = text.split_inclusive('\n').take(MAX_LINES + 1).collect();
    (lines.len() <= MAX_LINES).then_some(lines)
}

fn ranges(edits: &[Edit]) -> Vec<Range<usize>> {
    let mut ranges: Vec<Range<usize>> = Vec::new();
    for (at, _) in edits.iter().enumerate().filter(|(_, edit)| edit.sign != ' ') {
        let range = at.saturating_sub(CONTEXT)..edits.len().min(at + CONTEXT + 1);
        match ranges.last_mut() {
            Some(last) if last.end >= range.start => last.end = range.end,
            _ => ranges.push(range),
        }
    }
    ranges
}

/// A shortest script of edits. `rows[d][r]` is the furthest line of `old` that `d` edits reach, if `r` of them are
/// removals.
fn edits(old: &[&str], new: &[&str], steps: &mut usize) -> Option<Vec<Edit>> {
    let mut rows: Vec<Vec<usize>> = Vec::new();
    loop {
        let mut row = Vec::with_capacity(rows.len() + 1);
        for removals in 0..=rows.len() {
            let x = rows.last().map_or(0, |last| last_edit(last, removals).1);
            let y = x + rows.len() - 2 * removals;
            let pairs = old.iter().skip(x).zip(new.iter().skip(y));
            let same = pairs.take_while(|(old, new)| old == new).count();
            if x + same == old.len() && y + same == new.len() {
                return Some(trace_back(&rows, removals, old.len(), new.len()));
            }
            *steps = steps.saturating_sub(same + 1);
            if *steps == 0 {
                return None;
            }
            row.push(x + same);
        }
        rows.push(row);
    }
}

/// The sign of the best edit that follows `row` and makes this number of removals, and the line that it leads to.
fn last_edit(row: &[usize], removals: usize) -> (char, usize) {
    if removals == 0 || removals < row.len() && row[removals - 1] < row[removals] {
        ('+', row[removals])
    } else {
        ('-', row[removals - 1] + 1)
    }
}

fn trace_back(
    rows: &[Vec<usize>],
    mut removals: usize,
    mut old: usize,
    mut new: usize,
) -> Vec<Edit> {
    let mut edits = Vec::new();
    for row in rows.iter().rev() {
        let (sign, start) = last_edit(row, removals);
        while old > start {
            old -= 1;
            new -= 1;
            edits.push(Edit { sign: ' ', old, new });
        }
        if sign == '+' {
            new -= 1;
        } else {
            old -= 1;
            removals -= 1;
        }
        edits.push(Edit { sign, old, new });
    }
    edits.extend((0..old).rev().map(|at| Edit { sign: ' ', old: at, new: at }));
    edits.reverse();
    edits
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hunks_are_those_of_diff() {
        let mut steps = MAX_STEPS;
        let text = |letters: &str| letters.chars().flat_map(|it| [it, '\n']).collect::<String>();
        for (old, new, expected) in [
            ("abcdefg", "XbcdefY", "@@ -1,3 +1,3 @@|-a|+X| b| c|@@ -5,3 +5,3 @@| e| f|-g|+Y"),
            ("abc", "acd", "@@ -1,3 +1,3 @@| a|-b| c|+d"),
            ("", "ab", "@@ -0,0 +1,2 @@|+a|+b"),
        ] {
            assert_eq!(unified(&text(old), &text(new), &mut steps).unwrap().join("|"), expected);
        }
        assert_eq!(unified(&"a\n".repeat(2000), &"b\n".repeat(2000), &mut steps), None);
    }

    #[test]
    fn the_edits_of_all_short_texts_give_both_sides() {
        let text = |bits: usize| (0..bits.ilog2()).map(|at| ["a", "b"][(bits >> at) & 1]).collect();
        let texts: Vec<Vec<&str>> = (1..64).map(text).collect();
        for old in &texts {
            for new in &texts {
                let edits = edits(old, new, &mut 1000).unwrap();
                let line = |it: &Edit| if it.sign == '+' { new[it.new] } else { old[it.old] };
                for (other, side) in [('+', old), ('-', new)] {
                    let kept = edits.iter().filter(|it| it.sign != other);
                    assert_eq!(&kept.map(line).collect::<Vec<_>>(), side);
                }
            }
        }
    }
}
