//! Settings by name, in the one form that all their spellings lead to: full names, single items and absolute paths.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::Path;

use clap::builder::Resettable;
use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::parser::ValueSource;
use clap::{Arg, ArgMatches, Args, Command};
use serde::{Deserialize, Serialize};

use crate::flags::{canonical, find};
use crate::kinds::Kind;
use crate::switches::{self, SWITCHED_OFF, is_switch};
use crate::{Key, keys};

/// Lists whose items are a word each, which is all that an earlier release takes after a rollback.
const REPEATED: [Key; 2] = keys!["node-label", "node-taint"];

/// The settings that some sources have given, by [`Key`].
///
/// A switch is on, open or off. One that is off counts as absent, but sources of lower precedence cannot turn it on.
/// That matters only until all sources are read, so it is not recorded.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(transparent)]
pub struct Values {
    pub(crate) by_name: BTreeMap<String, Value>,
    #[serde(skip)]
    off: Vec<String>,
}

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
        let words: Vec<OsString> = words.iter().map(OsString::from).collect();
        let normalized = switches::normalize(command, &words);
        let matches = unchecked.try_get_matches_from(normalized.words)?;
        let mut values = Self::of_matches(command, &matches, directory)?;
        normalized.off.iter().for_each(|name| values.switch_off(Key::unchecked(name)));
        Ok(values)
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
        for name in
            matches.try_get_many::<String>(SWITCHED_OFF).ok().flatten().into_iter().flatten()
        {
            if find(command, name).is_some_and(is_switch) {
                values.switch_off(Key::unchecked(name));
            }
        }
        Ok(values)
    }

    /// Adds to the items of a flag. A switch ignores `text`.
    pub(crate) fn add(&mut self, flag: &Arg, text: &str, directory: &Path) {
        let key = Key::from_flag(flag);
        let kind = Kind::of(flag);
        let is_list = flag.get_value_delimiter().is_some() && !REPEATED.contains(&key);
        let value = self.by_name.entry(key.to_string()).or_insert(Value {
            kind,
            items: Vec::new(),
            is_list,
        });
        if flag.get_action().takes_values() {
            let items = canonical(key, text).split(|sign| Some(sign) == flag.get_value_delimiter());
            value.items.extend(items.map(|item| kind.anchor(item, directory)));
        }
    }

    /// The values of this process's variables for the flags of `command` that are still open.
    pub fn left_to_environment(&self, command: &Command) -> Self {
        let mut values = Self::default();
        for flag in command.get_arguments().filter(|flag| !self.is_decided(Key::from_flag(flag))) {
            let text = flag.get_env().and_then(|variable| std::env::var(variable).ok());
            if let Some(text) = text.filter(|text| !text.is_empty()) {
                values.add(flag, &text, Path::new("."));
            }
        }
        values
    }

    /// True if the setting has a value, or is a switch that is on.
    pub fn has(&self, key: Key) -> bool {
        self.by_name.contains_key(key.name())
    }

    /// True if the setting is a switch that was set to false.
    pub fn is_off(&self, key: Key) -> bool {
        self.off.iter().any(|name| name == key.name())
    }

    /// True if the switch is on because its opposite is off.
    pub fn is_implied(&self, key: Key) -> bool {
        self.switched_off().any(|off| off.opposite() == Some(key))
    }

    pub(crate) fn is_decided(&self, key: Key) -> bool {
        self.has(key) || self.is_off(key)
    }

    pub fn names(&self) -> impl Iterator<Item = Key<'_>> {
        self.by_name.keys().map(|name| Key::unchecked(name))
    }

    pub fn switched_off(&self) -> impl Iterator<Item = Key<'_>> {
        self.off.iter().map(|name| Key::unchecked(name))
    }

    pub(crate) fn without_switched_off(self) -> Self {
        Self { off: Vec::new(), ..self }
    }

    /// Each setting with its kind and its items.
    pub fn entries(&self) -> impl Iterator<Item = (Key<'_>, Kind, &[String])> {
        self.by_name
            .iter()
            .map(|(name, value)| (Key::unchecked(name), value.kind, &value.items[..]))
    }

    pub fn retain(&mut self, is_kept: impl Fn(Key) -> bool) {
        self.retain_keys(&is_kept);
    }

    fn retain_keys(&mut self, is_kept: &dyn Fn(Key) -> bool) {
        self.by_name.retain(|name, _| is_kept(Key::unchecked(name)));
        self.off.retain(|name| is_kept(Key::unchecked(name)));
    }

    /// Only these items, and only the settings that have one.
    pub(crate) fn with_items(mut self, is_kept: impl Fn(Key, &str) -> bool) -> Self {
        self.by_name.retain(|name, value| {
            value.items.retain(|item| is_kept(Key::unchecked(name), item));
            !value.items.is_empty()
        });
        self.without_switched_off()
    }

    pub fn switch_on(&mut self, key: Key) {
        self.insert(key.to_string(), Value { kind: Kind::Plain, items: vec![], is_list: false });
    }

    pub(crate) fn switch_off(&mut self, key: Key) {
        self.retain(|other| other != key);
        self.off.push(key.to_string());
        if let Some(opposite) = key.opposite() {
            self.switch_on(opposite);
        }
    }

    pub fn get(&self, key: Key) -> Option<&str> {
        self.by_name.get(key.name())?.items.first().map(String::as_str)
    }

    /// Removes a setting, and returns its items.
    pub fn take(&mut self, key: Key) -> Option<Vec<String>> {
        self.by_name.remove(key.name()).map(|value| value.items)
    }

    pub fn set(&mut self, key: Key, kind: Kind, item: impl ToString) {
        self.insert(key.to_string(), Value { kind, items: vec![item.to_string()], is_list: false });
    }

    fn insert(&mut self, name: String, value: Value) {
        self.off.retain(|other| *other != name);
        self.by_name.insert(name, value);
    }

    /// Removes the opposites of the switches in `above`, and the settings that need a switch which it turns off.
    pub(crate) fn yield_to(&mut self, above: &Self) {
        let opposites: Vec<Key> = above.names().filter_map(Key::opposite).collect();
        let is_withdrawn = |id: &str| {
            let satisfies =
                |key: Key| key.declaration().is_some_and(|setting| setting.satisfies(id));
            above.switched_off().any(satisfies)
                && !above.names().any(satisfies)
                && !self.names().any(|key| !above.is_off(key) && satisfies(key))
        };
        let overridden = self.names().filter(|key| {
            opposites.contains(key)
                || key.opposite().is_some_and(|opposite| above.has(opposite))
                || key.declaration().is_some_and(|setting| setting.requirements().any(is_withdrawn))
        });
        let overridden: Vec<String> = overridden.map(|key| key.to_string()).collect();
        for name in overridden {
            self.by_name.remove(&name);
        }
    }

    /// Each setting of `other` replaces that of its name, and those that cannot stand beside it.
    pub fn overlay(&mut self, other: Self) {
        self.yield_to(&other);
        other.switched_off().for_each(|key| self.switch_off(key));
        for (name, value) in other.by_name {
            self.insert(name, value);
        }
    }

    /// The items of `other` follow those of their name.
    pub(crate) fn append(&mut self, other: Self) {
        other.switched_off().for_each(|key| self.switch_off(key));
        for (name, value) in other.by_name {
            match self.by_name.get_mut(&name) {
                Some(own) => own.items.extend(value.items),
                None => self.insert(name, value),
            }
        }
    }

    /// A copy that can be shown, with a placeholder for the value of each secret.
    pub fn redacted(&self) -> Self {
        let mut shown = self.clone();
        for value in shown.by_name.values_mut().filter(|value| value.kind == Kind::Secret) {
            value.items = vec!["(withheld)".to_owned()];
        }
        shown
    }

    /// As [`Self::words`], with the switches that are off, for a process that reads files of settings too.
    pub fn overriding_words(&self) -> Vec<String> {
        let mut words = self.words();
        words.extend(self.switched_off().map(|key| format!("--{key}=false")));
        words
    }

    /// The flags that give another process these settings, one word each.
    pub fn words(&self) -> Vec<String> {
        let words = self.by_name.iter().flat_map(|(name, value)| match &value.items[..] {
            [] => vec![format!("--{name}")],
            items if value.is_list => vec![format!("--{name}={}", items.join(","))],
            items => items.iter().map(|item| format!("--{name}={item}")).collect(),
        });
        words.collect()
    }

    /// The struct of one part, from those settings that it declares.
    pub fn part<T: Args>(&self) -> Result<T, clap::Error> {
        T::from_arg_matches(&self.matches_of_part(T::augment_args)?)
    }

    fn matches_of_part(&self, augment: fn(Command) -> Command) -> Result<ArgMatches, clap::Error> {
        let command = augment(Command::new("coracle").no_binary_name(true));
        let mut own = self.clone();
        own.retain(|key| command.get_arguments().any(|flag| Key::from_flag(flag) == key));
        own.matches(command)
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
            let alone = |key: Key| {
                let mut values = self.clone();
                values.retain(|other| other == key);
                values
            };
            let needy = self.names().filter(|key| lacks_any(alone(*key)));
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
