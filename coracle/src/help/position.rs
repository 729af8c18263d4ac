//! The place in the tree of commands that the words of a command line lead to.

use clap::{Arg, Command};

pub struct Position<'a> {
    pub command: &'a Command,
    /// The names of the commands, as in `image list`. Empty for the program itself.
    pub path: String,
    /// Number of the words after the command that are no flags.
    pub operands: usize,
    /// The flag whose value comes next.
    pub awaited: Option<&'a Arg>,
}

impl<'a> Position<'a> {
    pub fn root(command: &'a Command) -> Self {
        Self { command, path: String::new(), operands: 0, awaited: None }
    }

    fn enter(&self, command: &'a Command) -> Self {
        let path = format!("{} {}", self.path, command.get_name()).trim_start().to_owned();
        Self { path, ..Self::root(command) }
    }

    /// The commands that its page lists.
    pub fn children(&self) -> Vec<Self> {
        let all = self.command.get_subcommands();
        let listed = all.filter(|child| !child.is_hide_set() && child.get_name() != "help");
        listed.map(|child| self.enter(child)).collect()
    }

    /// This command and all below it, but for those of a command that prints its own help.
    pub fn descendants(self) -> Vec<Self> {
        let has_own_help = self.command.is_disable_help_flag_set();
        let children = if has_own_help { Vec::new() } else { self.children() };
        std::iter::once(self).chain(children.into_iter().flat_map(Self::descendants)).collect()
    }
}

/// Follows the words after the program's name, which may be incomplete or wrong. `root` has to be built.
pub fn locate<'a>(root: &'a Command, words: &[impl AsRef<str>]) -> Position<'a> {
    let mut at = Position::root(root);
    for word in words.iter().map(AsRef::as_ref).take_while(|word| *word != "--") {
        if at.awaited.take().is_some() {
            continue;
        }
        let command = at.command;
        match command.find_subcommand(word).filter(|_| at.operands == 0) {
            Some(_) if word == "help" => {}
            Some(child) => at = at.enter(child),
            None if word.starts_with('-') => {
                at.awaited = command.get_arguments().find(|flag| awaits_value(flag, word));
            }
            None => at.operands += 1,
        }
    }
    at
}

fn awaits_value(flag: &Arg, word: &str) -> bool {
    let is_named = match word.strip_prefix("--") {
        Some(name) => flag.get_long() == Some(name),
        None => flag.get_short().is_some_and(|letter| word == format!("-{letter}")),
    };
    is_named && flag.get_num_args().is_some_and(|values| values.min_values() > 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_of_flags_are_no_commands() {
        let root = crate::cli::description();
        for (line, path, operands, awaited) in [
            ("help image list", "image ls", 0, None),
            ("backup --data-dir list --help", "backup", 0, None),
            ("--log-level debug image export a", "image export", 1, None),
            ("version -o", "version", 0, Some("output")),
            ("version --output=json", "version", 0, None),
            ("sideways up", "", 2, None),
        ] {
            let at = locate(&root, &line.split(' ').collect::<Vec<_>>());
            let found = (at.path.as_str(), at.operands, at.awaited.and_then(Arg::get_long));
            assert_eq!(found, (path, operands, awaited), "{line}");
        }
    }
}
