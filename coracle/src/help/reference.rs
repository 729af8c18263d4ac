//! All pages as one page of the manual, in Markdown.

use base::order::Order;

use super::layout;
use super::page::{Page, Section};
use super::position::Position;

/// The hidden command that prints it.
pub const COMMAND: &str = "__reference";
const REGENERATE: &str = "cargo run -p coracle -- __reference > docs/reference/commands.md";

pub fn markdown() -> String {
    let root = crate::cli::description();
    let mut blocks = vec![
        "# The command line".to_owned(),
        format!("<!-- Generated from the code: {REGENERATE} -->"),
        "This page has the text of `--help` for every command. The flags of a command that are meant for all \
         commands below it are listed once. A switch also takes `=true` and `=false`. \
         The exit code is 0 for success, 1 for a failure and 2 for wrong usage."
            .to_owned(),
    ];
    let mut pages = Position::root(&root).descendants();
    pages.order_by_key(|at| layout::rank(&at.path));
    for at in pages {
        let page = Page::new(&root, &at);
        let level = if at.path.contains(' ') { "###" } else { "##" };
        blocks.push(format!("{level} coracle {}", at.path).trim_end().to_owned());
        blocks.push(escaped(&page.about));
        blocks.push(format!("```text\n{}\n```", page.usage.replace("\n       ", "\n")));
        blocks.push(format!("```sh\n{}\n```", page.examples.join("\n")));
        blocks.extend(page.sections.iter().filter_map(|section| list(section, &at)));
        blocks
            .extend((!page.closing.is_empty()).then(|| format!("```text\n{}\n```", page.closing)));
    }
    blocks.join("\n\n") + "\n"
}

fn list(section: &Section, at: &Position<'_>) -> Option<String> {
    let entries = section.entries.iter().filter(|entry| !entry.is_inherited).map(|entry| {
        let name = entry.term.split(',').next().unwrap_or_default();
        let term = match at.command.find_subcommand(name) {
            Some(_) if !at.command.is_disable_help_flag_set() => {
                let words = format!("coracle {} {name}", at.path);
                let anchor = words.split_whitespace().collect::<Vec<_>>().join("-");
                format!("[`{}`](#{anchor})", entry.term)
            }
            Some(_) | None => format!("`{}`", entry.term),
        };
        match escaped(&entry.text.replace("\n\n", ". ").replace(".. ", ". ").replace('\n', " ")) {
            text if text.is_empty() => format!("- {term}"),
            text => format!("- {term}: {text}"),
        }
    });
    let entries = entries.collect::<Vec<_>>().join("\n");
    (!entries.is_empty()).then(|| format!("**{}**\n\n{entries}", section.heading))
}

/// Keeps code spans, and takes the meaning from all other markup.
fn escaped(text: &str) -> String {
    let (mut result, mut is_code) = (String::new(), false);
    for letter in text.chars() {
        is_code ^= letter == '`';
        if !is_code && matches!(letter, '<' | '[' | ']' | '*' | '\\') {
            result.push('\\');
        }
        result.push(letter);
    }
    result
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_manual_has_the_present_reference() {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/reference/commands.md");
        let is_current = std::fs::read_to_string(path).is_ok_and(|text| text == markdown());
        assert!(is_current, "the reference of the command line is stale; run: {REGENERATE}");
    }

    #[test]
    fn markup_is_escaped_outside_of_code() {
        assert_eq!(escaped("in <dir> or `<dir>` [a: *]"), r"in \<dir> or `<dir>` \[a: \*\]");
    }
}
