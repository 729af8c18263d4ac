//! The examples of the pages, from `examples.txt`.

use clap::Command;

use super::position::{Position, locate};

/// Paragraphs of a comment and its command lines. The first is the program's own, and each other belongs to the
/// command of its first line that calls `coracle`.
const EXAMPLES: &str = include_str!("examples.txt");
/// For a page that borrows the examples of its commands.
const MAX_BORROWED: usize = 4;

fn paragraphs() -> impl Iterator<Item = &'static str> {
    EXAMPLES.trim_end().split("\n\n")
}

/// The words after `coracle`, up to a redirection or a comment.
fn call(line: &str) -> Option<Vec<&str>> {
    let words = line.split_whitespace().take_while(|word| *word != "#");
    let mut words = words.skip_while(|word| !matches!(*word, "coracle" | "<(coracle"));
    words.next()?;
    let words = words.take_while(|word| !matches!(*word, "|" | ">" | "<"));
    Some(words.map(|word| word.trim_end_matches(')')).collect())
}

/// Its own examples, or else the first of each of its commands.
pub fn of(root: &Command, at: &Position<'_>) -> Vec<&'static str> {
    if at.path.is_empty() {
        return match root.find_subcommand("up") {
            Some(_) => paragraphs().take(1).collect(),
            None => paragraphs().filter(|text| text.contains("coracle run ")).take(1).collect(),
        };
    }
    let belongs = |paragraph: &&str| {
        paragraph.lines().find_map(call).is_some_and(|words| locate(root, &words).path == at.path)
    };
    let own: Vec<&'static str> = paragraphs().skip(1).filter(belongs).collect();
    if !own.is_empty() {
        return own;
    }
    let children = at.children();
    let first = children.iter().filter_map(|child| of(root, child).first().copied());
    first.take(MAX_BORROWED).collect()
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;
    use crate::cli::{Cli, description};

    #[test]
    fn every_page_has_an_example() {
        let root = description();
        let mut bare = Position::root(&root).descendants();
        bare.retain(|at| of(&root, at).is_empty());
        let bare: Vec<String> = bare.into_iter().map(|at| at.path).collect();
        assert!(bare.is_empty(), "coracle/src/help/examples.txt lacks {bare:?}");
    }

    #[test]
    fn every_example_is_accepted() {
        let mut program = Cli::command();
        for words in EXAMPLES.lines().filter_map(call) {
            let line = [&["coracle"], &words[..]].concat();
            if let Err(error) = program.try_get_matches_from_mut(&line) {
                panic!("{}: {error}", line.join(" "));
            }
        }
    }
}
