//! Settings by name, in the one form that all their spellings lead to: full names, single items and absolute paths.

use std::collections::BTreeMap;
use std::path::Path;

use clap::builder::Resettable;
use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::parser::ValueSource;
use clap::{Arg, ArgMatches, Args, Command};
use serde::{Deserialize, Serialize};

use crate::kinds::Kind;

/// Lists whose items are a word each, which is all that an earlier release takes after a rollback.
const REPEATED: [&str; 2] = ["node-label", "node-taint"];

#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
pub struct Values(pub(crate) BTreeMap<String, Value>);

#[derive(Clone, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Value {
    pub kind: Kind,
    /// None for a switch.
    pub items: Vec<String>,
    /// True if one word takes all items, separated by commas.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_list: bool,
}

impl std::fmt::Debug for Value {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let items = if self.kind == Kind::Secret { &[] } else { &self.items[..] };
        write!(formatter, "{:?}{items:?}", self.kind)
    }
}

impl Values {
    /// Reads flags of `command` that were typed in `directory`. Only their names are checked: they may be a
    /// part of the settings, or name files of another host.
    pub fn read(
        command: &Command,
        words: &[String],
        directory: &Path,
    ) -> Result<Self, clap::Error> {
        let unchecked = partial(command.clone(), &[]).mut_args(|flag| {
            let flag = flag.env(None::<&'static str>);
            if flag.get_action().takes_values() {
                flag.value_parser(clap::value_parser!(String))
            } else {
                flag
            }
        });
        let unchecked = unchecked.no_binary_name(true).args_override_self(true);
        Self::of_matches(command, &unchecked.try_get_matches_from(words)?, directory)
    }

    pub(crate) fn of_matches(
        command: &Command,
        matches: &ArgMatches,
        directory: &Path,
    ) -> Result<Self, clap::Error> {
        let mut values = Self::default();
        for flag in command.get_arguments().filter(|flag| !flag.is_positional()) {
            let id = flag.get_id().as_str();
            let Ok(Some(items)) = matches.try_get_raw(id) else { continue };
            for item in items.filter(|_| matches.value_source(id) == Some(ValueSource::CommandLine))
            {
                let refusal = || {
                    let message = format!("{} is not UTF-8; rename it", item.display());
                    clap::Error::raw(ErrorKind::InvalidUtf8, message)
                };
                values.add(flag, item.to_str().ok_or_else(refusal)?, directory);
            }
        }
        Ok(values)
    }

    /// Adds to the items of a flag. A switch ignores `text`.
    pub(crate) fn add(&mut self, flag: &Arg, text: &str, directory: &Path) {
        let (name, kind) = (flag.get_long().unwrap_or_default(), Kind::of(flag));
        let is_list = flag.get_value_delimiter().is_some() && !REPEATED.contains(&name);
        let value =
            self.0.entry(name.to_owned()).or_insert(Value { kind, items: Vec::new(), is_list });
        if flag.get_action().takes_values() {
            let items = text.split(|sign| Some(sign) == flag.get_value_delimiter());
            value.items.extend(items.map(|item| kind.anchor(item, directory)));
        }
    }

    /// The values of this process's variables for the flags of `command` that are still open.
    pub fn left_to_environment(&self, command: &Command) -> Self {
        let mut values = Self::default();
        for flag in
            command.get_arguments().filter(|flag| !self.has(flag.get_long().unwrap_or_default()))
        {
            let text = flag.get_env().and_then(|variable| std::env::var(variable).ok());
            if let Some(text) = text.filter(|text| !text.is_empty()) {
                values.add(flag, &text, Path::new("."));
            }
        }
        values
    }

    pub fn has(&self, name: &str) -> bool {
        self.0.contains_key(name)
    }

    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.0.keys().map(String::as_str)
    }

    /// Each setting with its kind and its items.
    pub fn entries(&self) -> impl Iterator<Item = (&str, Kind, &[String])> {
        self.0.iter().map(|(name, value)| (name.as_str(), value.kind, &value.items[..]))
    }

    pub fn retain(&mut self, is_kept: impl Fn(&str) -> bool) {
        self.0.retain(|name, _| is_kept(name));
    }

    pub fn switch_on(&mut self, name: &str) {
        self.0.insert(name.to_owned(), Value { kind: Kind::Plain, items: vec![], is_list: false });
    }

    pub fn get(&self, name: &str) -> Option<&str> {
        self.0.get(name)?.items.first().map(String::as_str)
    }

    /// Removes a setting, and returns its items.
    pub fn take(&mut self, name: &str) -> Option<Vec<String>> {
        self.0.remove(name).map(|value| value.items)
    }

    pub fn set(&mut self, name: &str, kind: Kind, item: impl ToString) {
        self.0
            .insert(name.to_owned(), Value { kind, items: vec![item.to_string()], is_list: false });
    }

    /// Each setting of `other` replaces that of its name.
    pub fn overlay(&mut self, other: Self) {
        self.0.extend(other.0);
    }

    /// The items of `other` follow those of their name.
    pub(crate) fn append(&mut self, other: Self) {
        for (name, value) in other.0 {
            self.0
                .entry(name)
                .and_modify(|own| own.items.extend_from_slice(&value.items))
                .or_insert(value);
        }
    }

    /// The flags that give another process these settings, one word each.
    pub fn words(&self) -> Vec<String> {
        let words = self.0.iter().flat_map(|(name, value)| match &value.items[..] {
            [] => vec![format!("--{name}")],
            items if value.is_list => vec![format!("--{name}={}", items.join(","))],
            items => items.iter().map(|item| format!("--{name}={item}")).collect(),
        });
        words.collect()
    }

    /// The struct of one part, from those settings that it declares.
    pub fn part<T: Args>(&self) -> Result<T, clap::Error> {
        let command = T::augment_args(Command::new("coracle").no_binary_name(true));
        let mut own = self.clone();
        own.0.retain(|name, _| command.get_arguments().any(|flag| flag.get_long() == Some(name)));
        T::from_arg_matches(&own.matches(command)?)
    }

    /// An error about a missing flag also names those that need it, which may come from a file or an earlier day.
    pub(crate) fn matches(&self, mut command: Command) -> Result<ArgMatches, clap::Error> {
        let mut parse = |values: &Self| command.try_get_matches_from_mut(values.words());
        parse(self).map_err(|error| {
            let missing = missing_flags(&error);
            let mut lacks_any = |values: Self| {
                parse(&values)
                    .is_err_and(|own| missing_flags(&own).iter().any(|it| missing.contains(it)))
            };
            if lacks_any(Self::default()) {
                return error;
            }
            let alone = |name: &String| Self([(name.clone(), self.0[name].clone())].into());
            let needy = self.0.keys().filter(|name| lacks_any(alone(name)));
            let needy = Vec::from_iter(needy.map(|name| format!("--{name}"))).join(", ");
            if needy.is_empty() {
                return error;
            }
            let message = format!("add {}, or remove what needs it: {needy}\n", missing.join(", "));
            clap::Error::raw(ErrorKind::MissingRequiredArgument, message)
        })
    }
}

fn missing_flags(error: &clap::Error) -> &[String] {
    match (error.kind(), error.get(ContextKind::InvalidArg)) {
        (ErrorKind::MissingRequiredArgument, Some(ContextValue::Strings(flags))) => flags,
        _ => &[],
    }
}

/// Lets the flags but those in `others` stand without the ones that they require, which a file may have.
pub(crate) fn partial(command: Command, others: &[clap::Id]) -> Command {
    let groups = Vec::from_iter(command.get_groups().map(|group| group.get_id().clone()));
    let command = command.mut_args(|flag| match others.contains(flag.get_id()) {
        true => flag,
        false => flag.requires(Resettable::<clap::Id>::Reset),
    });
    groups.iter().filter(|id| !others.contains(id)).fold(command, |command, id| {
        command.mut_group(id, |group| group.requires(Resettable::<clap::Id>::Reset))
    })
}
