//! The table of a struct's settings. The compiler searches it too, to check a [`key!`](crate::key!).

use clap::{ArgGroup, Command};

use super::Declaration;
use crate::Key;

/// The settings of all roles. Where two roles declare a name, the server's declaration counts.
const ROOTS: &[&Group] = &[
    crate::cluster_file::Sources::GROUP,
    #[cfg(feature = "node")]
    crate::server::ServerSettings::GROUP,
    crate::logging::LogOptions::GROUP,
    #[cfg(feature = "node")]
    crate::agent::AgentSettings::GROUP,
    crate::test_cluster::TestSettings::GROUP,
];

/// A struct whose fields are settings.
pub trait Declared: clap::Args {
    const GROUP: &'static Group;
}

pub struct Group {
    /// The name of the struct, which is clap's id of the group.
    pub(crate) id: &'static str,
    /// The heading on the pages that clap prints itself.
    pub(crate) heading: Option<&'static str>,
    pub(crate) members: &'static [Member],
    pub(crate) finish_group: fn(ArgGroup) -> ArgGroup,
    pub(crate) finish_command: fn(Command) -> Command,
}

pub(crate) enum Member {
    Setting(&'static Declaration),
    Group(&'static Group),
}

impl Group {
    pub(crate) fn contains(&self, key: Key) -> bool {
        self.find(key.name().as_bytes()).is_some()
    }

    pub(crate) fn augment(&self, mut command: Command) -> Command {
        if let Some(heading) = self.heading {
            command = command.next_help_heading(heading);
        }
        // clap cannot validate nested groups, so the group of a struct with others in it stays empty.
        let ids = self.members.iter().map(|member| match member {
            Member::Setting(setting) => Some(setting.id),
            Member::Group(_) => None,
        });
        let ids = ids.collect::<Option<Vec<_>>>().unwrap_or_default();
        command =
            command.group((self.finish_group)(ArgGroup::new(self.id).multiple(true)).args(ids));
        for member in self.members {
            command = match member {
                Member::Setting(setting) => command.arg(setting.flag()),
                Member::Group(group) => group.augment(command),
            };
        }
        (self.finish_command)(command)
    }

    pub(super) fn find_id(&self, id: &str) -> Option<&'static Declaration> {
        self.members.iter().find_map(|member| match member {
            Member::Setting(setting) => (setting.id == id).then_some(*setting),
            Member::Group(group) => group.find_id(id),
        })
    }

    fn for_each(&self, visit: &mut dyn FnMut(&Declaration)) {
        for member in self.members {
            match member {
                Member::Setting(setting) => visit(setting),
                Member::Group(group) => group.for_each(visit),
            }
        }
    }

    const fn find(&self, name: &[u8]) -> Option<&'static Declaration> {
        let mut members = self.members;
        while let [member, rest @ ..] = members {
            match member {
                Member::Setting(setting) if is_named(setting, name) => {
                    return Some(*setting);
                }
                Member::Setting(_) => {}
                Member::Group(group) => {
                    if let Some(setting) = group.find(name) {
                        return Some(setting);
                    }
                }
            }
            members = rest;
        }
        None
    }
}

/// The declaration of a setting of any role, by its full name.
pub(crate) const fn find(name: &str) -> Option<&'static Declaration> {
    let mut roots = ROOTS;
    while let [root, rest @ ..] = roots {
        if let Some(setting) = root.find(name.as_bytes()) {
            return Some(setting);
        }
        roots = rest;
    }
    None
}

/// Visits each declaration, once for each role that has it.
pub(super) fn for_each(visit: &mut dyn FnMut(&Declaration)) {
    for root in ROOTS {
        root.for_each(visit);
    }
}

const fn is_named(setting: &Declaration, name: &[u8]) -> bool {
    are_equal(setting.name.as_bytes(), name)
        || matches!(setting.agent_name, Some(other) if are_equal(other.as_bytes(), name))
}

/// A constant function cannot compare slices with `==`.
const fn are_equal(left: &[u8], right: &[u8]) -> bool {
    match (left, right) {
        ([], []) => true,
        ([one, left @ ..], [other, right @ ..]) => *one == *other && are_equal(left, right),
        _ => false,
    }
}
