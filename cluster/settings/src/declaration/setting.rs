//! The facts that a field declares about its setting.

use clap::builder::ValueParser;

use super::{FileField, FlagOption, Page, Topic};

pub struct Declaration {
    /// The name of the field, which is clap's id of the flag.
    pub(crate) id: &'static str,
    pub(crate) name: &'static str,
    pub(crate) help: &'static str,
    pub(crate) value_name: &'static str,
    pub(crate) value_type: ValueType,
    pub(crate) value_aliases: &'static [&'static str],
    /// A function, because the compiler needs the finished tables to check a key.
    pub(crate) opposite: Option<fn() -> crate::Key<'static>>,
    pub(crate) arity: Arity,
    pub(crate) parser: fn() -> ValueParser,
    pub(crate) options: &'static [FlagOption],
    pub(crate) effect: Effect,
    pub(crate) protection: Option<Protection>,
    pub(crate) address: Option<Address>,
    pub(crate) is_for_other_hosts: bool,
    pub(crate) adds_to_file: bool,
    pub(crate) agent_name: Option<&'static str>,
    pub(crate) file: Option<FileField>,
    pub(crate) is_ignored_in_tests: bool,
    pub has_no_export_flag: bool,
    pub scope: Scope,
    pub is_node_path: bool,
    pub topic: Topic,
    pub common: &'static [Page],
}

/// The processes that get a setting when `coracle up` runs nodes in processes of their own.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scope {
    /// The machine's process carries it out, or gives it to the nodes in another form.
    Machine,
    FirstNode,
    /// Each node whose role has the setting.
    EachNode,
}

/// The duration of a setting's effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    /// It serves one start, as a join token does. A restore leaves it out.
    OneStart,
    /// A start without it ends its effect, and therefore names it in a warning.
    WhileGiven,
    /// The data directory keeps its effect.
    Lasting,
}

/// The mark of a setting without which the cluster is more open, or keeps less evidence.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Protection {
    /// The values with which it protects nothing.
    pub(crate) open_values: &'static [&'static str],
}

/// The way in which a setting tells where clients find the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Address {
    /// It opens ports of this machine, which are fixed unless its value is 0.
    Port,
    /// The same, on 127.0.0.1 whatever the bind address is.
    LoopbackPort,
    /// The cluster announces it to its whole subnet.
    Announced,
    /// It lists flags of a component, of which the one with this name opens ports.
    Argument(&'static str),
}

/// The type of one value in a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ValueType {
    Boolean,
    Integer,
    /// A size or a duration, for example, which may lack its unit.
    IntegerOrText,
    Text,
}

/// The number of values that a flag takes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Arity {
    Switch,
    Optional,
    Required,
    List,
}
