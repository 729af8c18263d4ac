//! Command-line flags with the syntax of Go's flag package, as in CFSSL: `-ca x`, `-ca=x`, `--ca x`,
//! switches without a value, and arguments after the flags.

pub(crate) mod catalog;
mod reader;

pub(crate) use reader::{Flags, Line, Order, parse_duration, read};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// `-f` is true, `-f=false` is false.
    Switch,
    Text,
    /// Comma-separated, or given more than once.
    List,
    Number,
    /// In Go's format: `168h`, `1h30m`.
    Duration,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Flag {
    pub name: &'static str,
    pub kind: Kind,
    /// Default value; empty for none.
    pub default: &'static str,
    pub help: &'static str,
}

impl Flag {
    pub const fn text(name: &'static str, help: &'static str) -> Self {
        Self { name, kind: Kind::Text, default: "", help }
    }

    pub const fn switch(name: &'static str, help: &'static str) -> Self {
        Self { name, kind: Kind::Switch, default: "false", help }
    }

    pub const fn with_default(self, default: &'static str) -> Self {
        Self { default, ..self }
    }

    pub const fn of_kind(self, kind: Kind) -> Self {
        Self { kind, ..self }
    }
}
