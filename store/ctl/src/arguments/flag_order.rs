//! Flags of a subcommand that are given before it, as in `etcdctl --consistency s get a`.
//!
//! Stock etcdctl accepts them there; clap expects them after the subcommand, so they are moved.

use std::ffi::OsString;

use clap::{Arg, ArgAction, Command};

/// Moves unknown flags behind the subcommand. As in the stock programs, such a flag takes the next word as
/// its value unless it is written with `=`. `words` begins with the program's name.
pub fn reorder(root: &Command, words: Vec<OsString>) -> Vec<OsString> {
    let mut words = words.into_iter().peekable();
    let mut ordered: Vec<OsString> = words.next().into_iter().collect();
    let mut moved = Vec::new();
    let mut command = root;
    while command.has_subcommands() {
        let Some(word) = words.peek().and_then(|word| word.to_str()) else { break };
        if !word.starts_with('-') {
            let Some(subcommand) = find_subcommand(command, word) else { break };
            command = subcommand;
            ordered.extend(words.next());
            continue;
        }
        if ["-", "--", "-h", "--help", "-V", "--version"].contains(&word) {
            break;
        }
        let has_value = word.contains('=');
        let known = find_flag(command, word).or_else(|| find_flag(root, word));
        // The switch of `endpoint` and `defrag`, and no cluster's name.
        let known = known.filter(|_| !["--cluster=true", "--cluster=false"].contains(&word));
        let (target, takes_next) = match known {
            Some((flag, is_attached)) => (&mut ordered, takes_value(flag) && !is_attached),
            None => (&mut moved, true),
        };
        target.extend(words.next());
        if takes_next && !has_value {
            target.extend(words.next());
        }
    }
    ordered.extend(moved);
    ordered.extend(words);
    ordered
}

/// By its name or a unique prefix of it.
fn find_subcommand<'a>(command: &'a Command, name: &str) -> Option<&'a Command> {
    command.find_subcommand(name).or_else(|| {
        let mut matching =
            command.get_subcommands().filter(|subcommand| subcommand.get_name().starts_with(name));
        matching.next().filter(|_| matching.next().is_none())
    })
}

/// The flag that `word` names, and true if its value is attached, as in `-wjson`.
fn find_flag<'a>(command: &'a Command, word: &str) -> Option<(&'a Arg, bool)> {
    let mut flags = command.get_arguments();
    if let Some(long) = word.strip_prefix("--") {
        let name = long.split('=').next();
        return flags.find(|flag| flag.get_long() == name).map(|flag| (flag, false));
    }
    let mut letters = word.chars().skip(1);
    let letter = letters.next();
    flags.find(|flag| flag.get_short() == letter).map(|flag| (flag, letters.next().is_some()))
}

fn takes_value(flag: &Arg) -> bool {
    matches!(flag.get_action(), ArgAction::Set | ArgAction::Append) && !flag.is_require_equals_set()
}

#[cfg(test)]
mod tests {
    use super::super::{ProgramName, program};
    use super::*;

    #[test]
    fn flags_before_the_subcommand_are_moved_behind_it() {
        for (line, expected) in [
            ("--consistency s get a", "get --consistency s a"),
            ("--consistency=s get a", "get --consistency=s a"),
            ("--consistency s member list", "member list --consistency s"),
            ("-w json --limit 3 get a b", "-w json get --limit 3 a b"),
            ("-wjson --limit 3 --hex get a", "-wjson --hex get --limit 3 a"),
            ("mem --consistency s li", "mem li --consistency s"),
            ("endpoint --cluster status", "endpoint --cluster status"),
            ("get --prefix -w json a", "get --prefix -w json a"),
            ("lock l -- get -w x", "lock l -- get -w x"),
            ("--frobnicate get k", "--frobnicate get k"),
            ("--help", "--help"),
        ] {
            let words = |line: &str| -> Vec<OsString> {
                std::iter::once("etcdctl").chain(line.split(' ')).map(OsString::from).collect()
            };
            let ordered = reorder(&program(ProgramName::Etcdctl), words(line));
            assert_eq!(ordered, words(expected), "{line}");
        }
    }
}
