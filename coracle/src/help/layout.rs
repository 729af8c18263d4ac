//! The order of commands and flags on the pages. A setting declares its own place.

use clap::Arg;
use settings::declaration::{Page, Topic};

use super::upstream;

/// The commands, separated by spaces. The first screen has the first [`COMMON_GROUPS`], and `--help-all` all.
pub const GROUPS: [(&str, &str); 8] = [
    ("Everyday", "up down start ls rm kubectl status dashboard logs history undo doctor image"),
    ("Testing", "run envtest"),
    ("Servers", "server agent backup restore ctl"),
    (
        "More for clusters",
        "node port config registry trust explain crictl bundle clean test test-cluster",
    ),
    ("More for servers", "install upgrade token import export uninstall witness salvage certs"),
    ("kubeadm's, kind's and kubeasz's commands", "init join reset kind cluster"),
    ("Single components", "store apiserver controller-manager scheduler kubelet proxy dns network"),
    ("This program", "completion version"),
];
pub const COMMON_GROUPS: usize = 3;

/// The place of a flag on a page. Flags in the same place keep the order of their declarations.
pub enum Place {
    /// Among the flags that come first, with its rank.
    Common(usize),
    Under(Topic),
}

/// The place on the first page of the command that `path` begins with. `None` for the program itself.
pub fn rank(path: &str) -> Option<usize> {
    let first = path.split(' ').next()?;
    GROUPS.iter().flat_map(|(_, names)| names.split_whitespace()).position(|name| name == first)
}

pub fn is_abridged(path: &str) -> bool {
    Page::from_command(path).is_some_and(Page::is_abridged)
}

pub fn place(path: &str, flag: &Arg) -> Place {
    let Some(page) = Page::from_command(path) else {
        let name = flag.get_long().unwrap_or_default();
        let rank = upstream::common_flags(path).iter().position(|common| *common == name);
        return rank.map_or_else(|| Place::Under(upstream::topic(name)), Place::Common);
    };
    match page.declaration(flag) {
        Some(setting) if setting.common.contains(&page) => Place::Common(setting.topic as usize),
        Some(setting) => Place::Under(setting.topic),
        // The command's own flags, such as `--detach`, come first unless they name a topic.
        None => {
            let is_named = |topic: &Topic| flag.get_help_heading() == Some(topic.heading());
            Topic::ALL.into_iter().find(is_named).map_or(Place::Common(0), Place::Under)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_flag_of_a_role_has_a_topic() {
        let root = crate::cli::description();
        for command in root.get_subcommands().filter(|command| is_abridged(command.get_name())) {
            for flag in command.get_arguments() {
                let place = place(command.get_name(), flag);
                assert!(!matches!(place, Place::Under(Topic::Other)), "{}", flag.get_id());
            }
        }
    }

    #[test]
    fn the_tables_name_what_exists() {
        let root = crate::cli::description();
        for name in GROUPS.iter().flat_map(|(_, names)| names.split_whitespace()) {
            assert!(root.find_subcommand(name).is_some(), "{name}");
        }
        for (name, _) in upstream::COMMON {
            let command = root.find_subcommand(name).expect(name);
            for flag in upstream::common_flags(name) {
                let exists = command.get_arguments().any(|one| one.get_long() == Some(flag));
                assert!(exists, "{name} --{flag}");
            }
        }
    }
}
