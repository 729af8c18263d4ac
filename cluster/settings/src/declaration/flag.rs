//! The way from a declaration to clap's flag, and from clap's matches to a field.

use std::ops::RangeInclusive;

use clap::error::ErrorKind;
use clap::{Arg, ArgAction, ArgMatches, ValueHint};

use super::{Arity, Declaration};

/// An item of `#[arg]`, named after the method of [`Arg`] that it stands for.
pub(crate) enum FlagOption {
    Action(ArgAction),
    Alias(&'static str),
    AllowHyphenValues(bool),
    AllowNegativeNumbers(bool),
    /// A `default_value_t` that is no literal.
    ComputedDefault(fn() -> &'static str),
    ConflictsWith(&'static str),
    ConflictsWithAll(&'static [&'static str]),
    DefaultMissingValue(&'static str),
    DefaultValue(&'static str),
    Env(&'static str),
    Global(bool),
    Group(&'static str),
    Hide(bool),
    HideEnvValues(bool),
    HideShortHelp(bool),
    NumArgs(RangeInclusive<usize>),
    RequireEquals(bool),
    Requires(&'static str),
    RequiresAll(&'static [&'static str]),
    ValueDelimiter(char),
    ValueHint(ValueHint),
    VisibleAlias(&'static str),
}

impl FlagOption {
    fn apply(&self, flag: Arg) -> Arg {
        match *self {
            Self::Action(ref action) => flag.action(action.clone()),
            Self::Alias(name) => flag.alias(name),
            Self::AllowHyphenValues(yes) => flag.allow_hyphen_values(yes),
            Self::AllowNegativeNumbers(yes) => flag.allow_negative_numbers(yes),
            Self::ComputedDefault(text) => flag.default_value(text()),
            Self::ConflictsWith(id) => flag.conflicts_with(id),
            Self::ConflictsWithAll(ids) => flag.conflicts_with_all(ids.iter().copied()),
            Self::DefaultMissingValue(text) => flag.default_missing_value(text),
            Self::DefaultValue(text) => flag.default_value(text),
            Self::Env(name) => flag.env(name),
            Self::Global(yes) => flag.global(yes),
            Self::Group(id) => flag.group(id),
            Self::Hide(yes) => flag.hide(yes),
            Self::HideEnvValues(yes) => flag.hide_env_values(yes),
            Self::HideShortHelp(yes) => flag.hide_short_help(yes),
            Self::NumArgs(ref range) => flag.num_args(range.clone()),
            Self::RequireEquals(yes) => flag.require_equals(yes),
            Self::Requires(id) => flag.requires(id),
            Self::RequiresAll(ids) => flag.requires_all(ids.iter().copied()),
            Self::ValueDelimiter(sign) => flag.value_delimiter(sign),
            Self::ValueHint(hint) => flag.value_hint(hint),
            Self::VisibleAlias(name) => flag.visible_alias(name),
        }
    }
}

impl Declaration {
    /// The ids of the flags and groups that this setting needs.
    pub(crate) fn requirements(&self) -> impl Iterator<Item = &'static str> {
        let ids = self.options.iter().flat_map(|option| match option {
            FlagOption::Requires(id) => std::slice::from_ref(id),
            FlagOption::RequiresAll(ids) => *ids,
            _ => &[],
        });
        ids.copied()
    }

    /// True if one of the two settings excludes the other.
    pub(crate) fn conflicts_with(&self, other: &Self) -> bool {
        let excludes = |one: &Self, other: &Self| {
            one.options.iter().any(|option| match option {
                FlagOption::ConflictsWith(id) => other.satisfies(id),
                FlagOption::ConflictsWithAll(ids) => ids.iter().any(|id| other.satisfies(id)),
                _ => false,
            })
        };
        excludes(self, other) || excludes(other, self)
    }

    /// True if `id` names this setting or one of its groups.
    pub(crate) fn satisfies(&self, id: &str) -> bool {
        self.id == id
            || self
                .options
                .iter()
                .any(|option| matches!(option, FlagOption::Group(group) if *group == id))
    }

    pub(super) fn flag(&self) -> Arg {
        let action = match self.arity {
            Arity::Switch => ArgAction::SetTrue,
            Arity::Optional | Arity::Required => ArgAction::Set,
            Arity::List => ArgAction::Append,
        };
        let summary = self.help.split_once("\n\n").map_or(self.help, |(first, _)| first);
        let mut flag = Arg::new(self.id)
            .long(self.name)
            .help(summary.strip_suffix('.').unwrap_or(summary))
            .value_name(self.value_name)
            .required(self.arity == Arity::Required)
            .value_parser((self.parser)())
            .action(action);
        if summary.len() < self.help.len() {
            flag = flag.long_help(self.help);
        }
        self.options.iter().fold(flag, |flag, option| option.apply(flag))
    }
}

pub(crate) fn list<T: Clone + Send + Sync + 'static>(matches: &ArgMatches, id: &str) -> Vec<T> {
    matches.get_many::<T>(id).map(|items| items.cloned().collect()).unwrap_or_default()
}

pub(crate) fn optional<T: Clone + Send + Sync + 'static>(
    matches: &ArgMatches,
    id: &str,
) -> Option<T> {
    matches.get_one::<T>(id).cloned()
}

pub(crate) fn required<T: Clone + Send + Sync + 'static>(
    matches: &ArgMatches,
    id: &str,
) -> Result<T, clap::Error> {
    optional(matches, id).ok_or_else(|| missing(id))
}

fn missing(id: &str) -> clap::Error {
    let message = format!("the following required argument was not provided: {id}");
    clap::Error::raw(ErrorKind::MissingRequiredArgument, message)
}
