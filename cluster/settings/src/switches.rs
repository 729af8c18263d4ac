//! `--switch=true` and `--switch=false`, as Go's flags take them.
//!
//! clap counts a flag as present whatever its value, so `--memory=false` would still conflict with `--detach`, and
//! `--gateway=false` would satisfy `--gateway-port`. The values are therefore taken out before clap sees them.

use std::ffi::OsString;

use base::text::parse_bool;
use clap::error::ErrorKind;
use clap::{Arg, ArgAction, Command, Parser};

use crate::flags::find;
use crate::kinds::is;

/// The hidden flag that tells a role which switches are off, since its files may turn them on.
pub(crate) const SWITCHED_OFF: &str = "switched-off";

pub struct Normalized {
    /// The command line, in which no switch has a value.
    pub words: Vec<OsString>,
    /// The switches whose last value is `false`.
    pub off: Vec<String>,
}

/// Parses a program's arguments, among which any switch may have a value.
pub fn parse<T: Parser>(arguments: &[OsString]) -> Result<T, clap::Error> {
    match T::try_parse_from(arguments) {
        Err(error)
            if matches!(
                error.kind(),
                ErrorKind::TooManyValues | ErrorKind::InvalidValue | ErrorKind::UnknownArgument
            ) =>
        {
            let mut words = normalize(&T::command(), &arguments[1..]).words;
            words.insert(0, arguments[0].clone());
            T::try_parse_from(words.as_slice())
        }
        parsed => parsed,
    }
}

/// Takes the values out of the switches among the words after a command's name. The last value of a switch counts.
pub fn normalize(mut command: &Command, words: &[OsString]) -> Normalized {
    let mut result = Normalized { words: Vec::new(), off: Vec::new() };
    let mut parents = Vec::new();
    let mut words = words.iter();
    while let Some(word) = words.next() {
        let text = word.to_str().unwrap_or_default();
        let (name, value) =
            text.split_once('=').map_or((text, None), |(name, value)| (name, Some(value)));
        let inherited = |parent| named(parent, name).filter(|flag| flag.is_global_set());
        let flag = named(command, name).or_else(|| parents.iter().copied().find_map(inherited));
        if let Some(switch) = flag.filter(|flag| is_switch(flag)).and_then(Arg::get_long)
            && let Some(is_on) = value.map_or(Some(true), parse_bool)
        {
            result.forget(switch);
            if is_on {
                result.words.push(format!("--{switch}").into());
            } else {
                result.switch_off(command, switch);
            }
            continue;
        }
        if flag.is_some_and(is::<bool>)
            && let Some(is_on) = value.and_then(parse_bool)
        {
            result.words.push(format!("{name}={is_on}").into());
            continue;
        }
        result.words.push(word.clone());
        if let Some(flag) = flag {
            if value.is_none() && needs_value(flag) {
                result.words.extend(words.next().cloned());
            }
        } else if let Some(child) = command.find_subcommand(text) {
            parents.push(command);
            command = child;
        } else if text == "--" || command.get_positionals().any(Arg::is_trailing_var_arg_set) {
            break; // The rest is another command's.
        }
    }
    result.words.extend(words.cloned());
    result
}

impl Normalized {
    fn forget(&mut self, switch: &str) {
        let forms = [format!("--{switch}").into(), marker(switch)];
        self.words.retain(|word| !forms.contains(word));
        self.off.retain(|name| name != switch);
    }

    fn switch_off(&mut self, command: &Command, switch: &str) {
        self.words.extend(find(command, SWITCHED_OFF).map(|_| marker(switch)));
        self.off.push(switch.to_owned());
    }
}

fn marker(switch: &str) -> OsString {
    format!("--{SWITCHED_OFF}={switch}").into()
}

/// The flag that a word such as `--detach` or `-d` names.
fn named<'a>(command: &'a Command, word: &str) -> Option<&'a Arg> {
    if let Some(name) = word.strip_prefix("--") {
        return find(command, name);
    }
    let letter: char = word.strip_prefix('-')?.parse().ok()?;
    command.get_arguments().find(|flag| flag.get_short() == Some(letter))
}

pub(crate) fn is_switch(flag: &Arg) -> bool {
    matches!(flag.get_action(), ArgAction::SetTrue)
}

fn needs_value(flag: &Arg) -> bool {
    flag.get_action().takes_values()
        && flag.get_num_args().is_none_or(|range| range.min_values() > 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_short_switch_takes_a_value() {
        #[derive(Parser)]
        struct Logs {
            #[arg(short, long)]
            follow: bool,
        }
        for (word, expected) in [("-f=true", Some(true)), ("-f=0", Some(false)), ("-g=1", None)] {
            let parsed = parse::<Logs>(&["logs".into(), word.into()]);
            assert_eq!(parsed.ok().map(|logs| logs.follow), expected, "{word}");
        }
    }

    #[test]
    fn only_the_values_of_switches_are_taken_out() {
        let switch = |name: &'static str| Arg::new(name).long(name).action(ArgAction::SetTrue);
        let child =
            Command::new("rm").arg(switch("all").short('a')).arg(Arg::new("name").long("name"));
        let command = Command::new("program").arg(switch("yes").global(true)).subcommand(child);
        let words = |line: &str| line.split(' ').map(OsString::from).collect::<Vec<_>>();
        for (line, expected, off) in [
            ("rm --all=true --yes=false", "rm --all", "yes"),
            ("rm --all=t --yes=False --name=0", "rm --all --name=0", "yes"),
            ("rm --all=0 --yes=TRUE", "rm --yes", "all"),
            ("rm -a --all=false", "rm", "all"),
            ("rm --all=false --all", "rm --all", ""),
            ("rm --all=maybe --name=false", "rm --all=maybe --name=false", ""),
            ("rm --name --all=false", "rm --name --all=false", ""),
            ("rm -- --all=false", "rm -- --all=false", ""),
        ] {
            let found = normalize(&command, &words(line));
            assert_eq!(found.words, words(expected), "{line}");
            assert_eq!(found.off.join(" "), off, "{line}");
        }
    }
}
