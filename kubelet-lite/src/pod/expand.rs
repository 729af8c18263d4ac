//! `$(VAR)` in commands, arguments, values and sub-paths.

use super::allowance::{Allowance, Exceeded};

/// Replaces each `$(NAME)` that `lookup` knows. `$$` is a dollar sign, so `$$(NAME)` stays as
/// `$(NAME)`; an unknown name stays as it is written, as upstream.
pub fn expand<'a>(
    text: &str,
    allowance: &Allowance,
    lookup: impl Fn(&str) -> Option<&'a str>,
) -> Result<String, Exceeded> {
    let mut out = String::new();
    let mut push = |piece: &str| allowance.spend(piece.len()).map(|()| out.push_str(piece));
    // Without this, each `$(` after the last `)` would search the whole rest.
    let unclosed = text.len() - text.rfind(')').map_or(0, |at| at + 1);
    let mut rest = text;
    while let Some((before, tail)) = rest.split_once('$') {
        push(before)?;
        let opened = tail.strip_prefix('(').filter(|inner| inner.len() > unclosed);
        if let Some((name, after)) = opened.and_then(|inner| inner.split_once(')')) {
            let written = &rest[before.len()..rest.len() - after.len()];
            push(lookup(name).unwrap_or(written))?;
            rest = after;
        } else {
            push("$")?;
            rest = tail.strip_prefix('$').unwrap_or(tail);
        }
    }
    push(rest)?;
    Ok(out)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn matches_upstreams_cases() {
        let lookup = |name: &str| match name {
            "A" => Some("a"),
            "REF" => Some("$(A)"),
            "EMPTY" => Some(""),
            _ => None,
        };
        let cases = [
            ("$(A)", "a"),
            ("___$(A)___$(A)", "___a___a"),
            ("$(NONE)", "$(NONE)"),
            ("$$(A)", "$(A)"),
            ("$$$(A)", "$a"),
            ("$$$$(A)", "$$(A)"),
            ("$(REF)", "$(A)"),
            ("$(EMPTY)x", "x"),
            ("$(A", "$(A"),
            ("$()$(A)$($$", "$()a$($"),
            ("$A $ $", "$A $ $"),
            ("$((A))", "$((A))"),
            ("é$(A)é", "éaé"),
        ];
        for (text, wanted) in cases {
            let expanded = expand(text, &Allowance::of_variables(), lookup);
            assert_eq!(expanded.as_deref(), Ok(wanted), "{text}");
        }
    }

    #[test]
    fn references_that_never_end_take_linear_time() {
        let text = "$(".repeat(1 << 20);
        assert!(expand(&text, &Allowance::of_variables(), |_| None) == Ok(text));
    }
}
