//! Commands that stand for programs with Go's flags, whose names may have a single dash.

use std::ffi::OsString;

/// Each program with its command.
const PROGRAMS: [(&str, &str); 2] = [("coredns", "dns"), ("flanneld", "network")];

/// Turns `coredns -conf F` into `coracle dns --conf F`. Other command lines stay as they are.
pub fn translate(name: &str, mut arguments: Vec<OsString>) -> Vec<OsString> {
    if let Some((_, command)) = PROGRAMS.iter().find(|(program, _)| *program == name) {
        arguments.splice(..1, ["coracle".into(), command.into()]);
    }
    if arguments.get(1).is_some_and(|first| PROGRAMS.iter().any(|(_, command)| first == command)) {
        for argument in &mut arguments {
            if let [b'-', b'a'..=b'z', b'a'..=b'z', ..] = argument.as_encoded_bytes() {
                *argument = ["-".as_ref(), argument.as_os_str()].into_iter().collect();
            }
        }
    }
    arguments
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn single_dashes_are_doubled_for_these_programs_only() {
        let words = |line: &str| line.split(' ').map(OsString::from).collect::<Vec<_>>();
        for (name, line, expected) in [
            ("coredns", "/coredns -conf=a -p 1 --quiet", "coracle dns --conf=a -p 1 --quiet"),
            ("coracle", "coracle dns -dns.port 1", "coracle dns --dns.port 1"),
            ("coracle", "coracle version -ojson", "coracle version -ojson"),
        ] {
            assert_eq!(translate(name, words(line)), words(expected));
        }
    }
}
