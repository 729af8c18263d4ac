//! The path of a request: its normal form, and the ways in which backends may read that.
//!
//! Servers disagree about `%2F`, backslashes and `;parameters`. Applications rely on all three, so they are
//! passed on, but only if every reading leads to the same backend.

/// Liberties that some backends take, in the order in which they combine.
const LIBERTIES: [fn(&str) -> String; 6] = [
    |path| comparable(&path.replace("%25", "%")),
    without_parameters,
    |path| path.replace("%2F", "/"),
    |path| path.replace("%5C", "/"),
    |path| without_parameters(&path.replace("%3B", ";")),
    |path| path.split(['?', '#']).next().unwrap_or_default().to_owned(),
];

/// As in nginx, where it applies to the whole request line.
pub const MAX_PATH_BYTES: usize = 8 << 10;

pub struct Path {
    /// The form that the backend gets.
    pub normal: String,
    /// In the form of [`comparable`]. The first is the one of RFC 3986.
    pub readings: Vec<String>,
}

impl Path {
    /// `None` for a relative path, a broken escape, NUL, and a `..` that leaves the root or that only some
    /// backends would see.
    pub fn parse(raw: &str) -> Option<Self> {
        if is_plain(raw) {
            return Some(Self { normal: raw.to_owned(), readings: vec![raw.to_owned()] });
        }
        Self::read(raw)
    }

    fn read(raw: &str) -> Option<Self> {
        let is_sound = |rest: &str| escaped(rest).is_some_and(|byte| byte != 0);
        if !raw.starts_with('/') || !raw.split('%').skip(1).all(is_sound) {
            return None;
        }
        let is_unreserved = |byte: u8| byte.is_ascii_alphanumeric() || b"-._~".contains(&byte);
        let normal = without_dots(&decode(&raw.replace('\\', "%5C"), is_unreserved))?;
        let mut readings = vec![comparable(&normal)];
        for liberty in LIBERTIES {
            let taken: Vec<_> = readings.iter().map(|one| merge_slashes(&liberty(one))).collect();
            for reading in taken {
                if !readings.contains(&reading) {
                    readings.push(reading);
                }
            }
        }
        let climbs = readings.iter().flat_map(|one| one.split('/')).any(|name| name == "..");
        (!climbs).then_some(Self { normal, readings })
    }
}

/// True for most paths: those that have one reading, which is their text.
fn is_plain(raw: &str) -> bool {
    raw.starts_with('/')
        && !raw.bytes().any(|byte| matches!(byte, b'%' | b';' | b'\\' | b'?' | b'#'))
        && !raw.as_bytes().windows(2).any(|two| matches!(two, b"//" | b"/."))
}

/// The spelling in which paths and rules are compared: only characters with a disputed meaning are escaped.
pub fn comparable(path: &str) -> String {
    let plain = decode(&path.replace('\\', "%5C"), |byte| !b"/\\;%".contains(&byte));
    merge_slashes(&plain).replace("%2f", "%2F").replace("%5c", "%5C").replace("%3b", "%3B")
}

/// The byte that the text after a percent sign stands for.
fn escaped(rest: &str) -> Option<u8> {
    let digits = rest.get(..2).filter(|two| two.bytes().all(|byte| byte.is_ascii_hexdigit()))?;
    u8::from_str_radix(digits, 16).ok()
}

fn decode(path: &str, is_wanted: fn(u8) -> bool) -> String {
    let mut parts = path.split('%');
    let mut bytes = parts.next().unwrap_or_default().as_bytes().to_vec();
    for part in parts {
        let (first, skipped) =
            escaped(part).filter(|byte| is_wanted(*byte)).map_or((b'%', 0), |byte| (byte, 2));
        bytes.push(first);
        bytes.extend_from_slice(&part.as_bytes()[skipped..]);
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

/// Resolves dot segments. Empty segments stay, because object keys and embedded URLs have them, but not at
/// the start, where a backend could take the next segment for a host. As in nginx, `..` does not count them.
fn without_dots(path: &str) -> Option<String> {
    let mut kept: Vec<&str> = vec![];
    for segment in path.split('/') {
        match segment {
            "." => {}
            ".." => kept.truncate(kept.iter().rposition(|name| !name.is_empty())?),
            name => kept.push(name),
        }
    }
    if path.ends_with("/.") || path.ends_with("/..") {
        kept.push("");
    }
    Some(format!("/{}", kept.join("/").trim_start_matches('/')))
}

/// Drops `.` and empty segments. A directory keeps the slash at its end.
fn merge_slashes(path: &str) -> String {
    let names = path.split('/').filter(|name| !matches!(*name, "" | "."));
    let mut merged: String = names.flat_map(|name| ["/", name]).collect();
    if merged.is_empty() || path.ends_with('/') || path.ends_with("/.") {
        merged.push('/');
    }
    merged
}

fn without_parameters(path: &str) -> String {
    let names = path.split('/').map(|segment| segment.split(';').next().unwrap_or_default());
    names.collect::<Vec<_>>().join("/")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_plain_path_has_the_reading_that_the_long_way_gives() {
        let pieces = ["/", "a", ".", "é", "%2F", ";", "\\", "?", "-"];
        for number in 0..pieces.len().pow(4) {
            let piece = |place: u32| pieces[number / pieces.len().pow(place) % pieces.len()];
            let raw = format!("/{}", String::from_iter((0..4).map(piece)));
            let [quick, long] = [Path::parse(&raw), Path::read(&raw)]
                .map(|it| it.map(|it| (it.normal, it.readings)));
            assert_eq!(quick, long, "{raw}");
        }
    }

    #[test]
    fn paths_are_normalized_once_and_for_all() {
        for (raw, normal) in [
            ("/", "/"),
            ("//a///b//", "/a///b//"),
            ("/a/..//b", "/b"),
            ("/a/./b/../c", "/a/c"),
            ("/a/b/%2E%2e", "/a/"),
            ("/a//../b", "/b"),
            ("/a/..b/...", "/a/..b/..."),
            ("/%61%7E%20%c3%a9%3F", "/a~%20%c3%a9%3F"),
            ("/a%2fb;c=d/100%25", "/a%2fb;c=d/100%25"),
            ("/a\\b", "/a%5Cb"),
        ] {
            for path in [raw, normal] {
                assert_eq!(Path::parse(path).unwrap().normal, normal, "{path}");
            }
        }
    }

    #[test]
    fn broken_escapes_and_hidden_dot_segments_are_refused() {
        let all = "* /../a /% /%2 /%+1 /%aé /%%32%65 /a%00 /a/..%2fb /a/..\\b /a/%2e%2e%5cb /a/..;x/b \
            /a/..%3b/b /a/%252e%252e/b /a/..%252fb";
        for raw in all.split(' ') {
            assert!(Path::parse(raw).is_none(), "{raw}");
        }
    }
}
