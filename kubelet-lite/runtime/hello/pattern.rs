//! Small regular expressions (`^ $ . * [a-z] \x`), for grep and for the shell's file name patterns.

use std::path::Path;

pub fn is_found(pattern: &[u8], text: &[u8]) -> bool {
    match pattern {
        [b'^', rest @ ..] => begins(rest, text),
        _ => (0..=text.len()).any(|start| begins(pattern, &text[start..])),
    }
}

fn begins(pattern: &[u8], text: &[u8]) -> bool {
    let length = match pattern {
        [] => return true,
        [b'$'] => return text.is_empty(),
        [b'\\', _, ..] => 2,
        [b'[', ..] => pattern.iter().position(|byte| *byte == b']').unwrap_or(0) + 1,
        _ => 1,
    };
    let (atom, rest) = pattern.split_at(length);
    let mut run = text.iter().take_while(|byte| fits(atom, **byte));
    match rest {
        [b'*', rest @ ..] => (0..=run.count()).any(|taken| begins(rest, &text[taken..])),
        _ => run.next().is_some() && begins(rest, &text[1..]),
    }
}

fn fits(atom: &[u8], byte: u8) -> bool {
    match atom {
        [b'.'] => true,
        [b'[', b'^', set @ .., b']'] => !is_among(set, byte),
        [b'[', set @ .., b']'] => is_among(set, byte),
        _ => atom.last() == Some(&byte),
    }
}

fn is_among(set: &[u8], byte: u8) -> bool {
    match set {
        [] => false,
        [low, b'-', high, rest @ ..] => (*low..=*high).contains(&byte) || is_among(rest, byte),
        [one, rest @ ..] => *one == byte || is_among(rest, byte),
    }
}

/// The paths that match a pattern with `*`, or the pattern itself if there are none.
pub fn glob(pattern: &str) -> Vec<String> {
    let mut paths = vec![String::new()];
    for part in pattern.split_inclusive('/') {
        let wanted = part.trim_end_matches('/');
        let expression = format!("^{}$", wanted.replace('.', "\\.").replace('*', ".*"));
        for parent in std::mem::take(&mut paths) {
            if !part.contains('*') {
                paths.push(format!("{parent}{part}"));
                continue;
            }
            for name in crate::files::names_in(&format!("{parent}.")).unwrap_or_default() {
                let is_hidden = name.starts_with('.') && !part.starts_with('.');
                if !is_hidden && is_found(expression.as_bytes(), name.as_bytes()) {
                    paths.push(format!("{parent}{name}{}", &part[wanted.len()..]));
                }
            }
        }
    }
    paths.retain(|path| Path::new(path).symlink_metadata().is_ok());
    if paths.is_empty() { vec![pattern.to_owned()] } else { paths }
}
