//! All pages as one page of the manual, in Markdown, without what the pages repeat of each other.

use std::collections::{BTreeMap, HashMap};

use base::order::Order;

use super::layout;
use super::page::{Entry, Page};
use super::position::Position;

/// The hidden command that prints it.
pub const COMMAND: &str = "__reference";
const REGENERATE: &str = "cargo run -p coracle -- __reference > docs/reference/commands.md";
const INTRODUCTION: &str = "This page describes every command and every flag. A flag that several commands share is \
    described under the first of them, and the others link there. A flag for a whole group of commands stands under the \
    group. `coracle COMMAND --help-all` prints all flags of one command.\n\n\
    A switch also takes `=true` and `=false`. The exit code is 0 for success, 1 for a failure and 2 for wrong usage.";

/// For each flag's list item, the path of the command under which it stands.
type Described = HashMap<String, String>;

pub fn markdown() -> String {
    let root = crate::cli::description();
    let mut blocks = vec![
        "# The command line".to_owned(),
        format!("<!-- Generated from the code: {REGENERATE} -->"),
        INTRODUCTION.to_owned(),
    ];
    let mut positions = Position::root(&root).descendants();
    positions.order_by_key(|at| layout::rank(&at.path));
    let pages: Vec<Page> = positions.iter().map(|at| Page::new(&root, at)).collect();
    let mut described = Described::new();
    for (index, (at, page)) in positions.iter().zip(&pages).enumerate() {
        let level = if at.path.contains(' ') { "###" } else { "##" };
        blocks.push(format!("{level} {}", title(&at.path)));
        blocks.push(escaped(&page.about));
        blocks.extend(usage(page, at));
        blocks.extend(examples(page, at, &pages[index + 1..]));
        blocks.extend(lists(page, at, &mut described));
        blocks
            .extend((!page.closing.is_empty()).then(|| format!("```text\n{}\n```", page.closing)));
    }
    blocks.join("\n\n") + "\n"
}

fn title(path: &str) -> String {
    format!("coracle {path}").trim_end().to_owned()
}

fn link(label: &str, path: &str) -> String {
    format!("[`{label}`](#{})", title(path).split_whitespace().collect::<Vec<_>>().join("-"))
}

/// The forms of the command, if they say more than its heading.
fn usage(page: &Page, at: &Position<'_>) -> Option<String> {
    let usage = page.usage.replace(" [OPTIONS]", "");
    let forms: Vec<String> = usage.lines().map(|form| format!("`{}`", form.trim())).collect();
    (usage.trim_end_matches(" <COMMAND>") != title(&at.path))
        .then(|| format!("Usage: {}", forms.join(" or ")))
}

/// The examples, without those that a group borrows from the `later` pages of its commands.
fn examples(page: &Page, at: &Position<'_>, later: &[Page]) -> Option<String> {
    let mut own = page.examples.clone();
    own.retain(|example| !later.iter().any(|other| other.examples.contains(example)));
    let text = own.join("\n");
    let lines: Vec<&str> = text.lines().collect();
    match lines[..] {
        [] => None,
        [_, command] if command == title(&at.path) => None,
        // The comment on a single example with at most one flag repeats their descriptions.
        [_, command] if command.starts_with("coracle ") && command.matches(" -").count() <= 1 => {
            Some(format!("Example: `{command}`"))
        }
        _ => Some(format!("```sh\n{text}\n```")),
    }
}

/// The commands, operands and flags of a page, and then the names of the flags that earlier pages describe.
fn lists(page: &Page, at: &Position<'_>, described: &mut Described) -> Vec<String> {
    let mut blocks = Vec::new();
    let mut shared: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for section in &page.sections {
        let mut links = Vec::new();
        let mut items = Vec::new();
        for entry in section.entries.iter().filter(|entry| !entry.is_inherited) {
            let name = entry.term.split(',').next().unwrap_or_default();
            let is_command = at.command.find_subcommand(name).is_some();
            if is_command && !at.command.is_disable_help_flag_set() {
                links.push(link(&entry.term, &format!("{} {name}", at.path)));
            } else if let Some(flag) = flag_name(entry) {
                let home = described.entry(item(entry)).or_insert_with(|| at.path.clone());
                if *home == at.path {
                    items.push(item(entry));
                } else {
                    shared.entry(home.clone()).or_default().push(format!("`{flag}`"));
                }
            } else if is_command || !entry.text.is_empty() {
                items.push(item(entry));
            }
        }
        if !links.is_empty() {
            blocks.push(format!("**{}:** {}", section.heading, links.join(", ")));
        }
        if items.is_empty() {
            continue;
        }
        // The first list needs no heading that only says what kind of list it is.
        if !blocks.is_empty() || !matches!(section.heading.as_str(), "Arguments" | "Options") {
            blocks.push(format!("**{}**", section.heading));
        }
        blocks.push(items.join("\n"));
    }
    for (home, flags) in shared {
        let label = if home.is_empty() { "coracle" } else { home.as_str() };
        blocks.push(format!("Shared with {}: {}", link(label, &home), flags.join(", ")));
    }
    blocks
}

/// `--output` for the entry `-o, --output <FORMAT>`, and nothing for a command or an operand.
fn flag_name(entry: &Entry) -> Option<&str> {
    entry.term.split([' ', '[', '=']).take_while(|word| word.starts_with('-')).last()
}

fn item(entry: &Entry) -> String {
    let text = escaped(&entry.text.replace("\n\n", ". ").replace(".. ", ". ").replace('\n', " "));
    if text.is_empty() {
        format!("- `{}`", entry.term)
    } else {
        format!("- `{}`: {text}", entry.term)
    }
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

    /// The lines under the heading of a command.
    fn part<'a>(text: &'a str, path: &str) -> Vec<&'a str> {
        let (_, rest) = text.split_once(&format!("## {}\n", title(path))).expect("a heading");
        rest.lines().take_while(|line| !line.starts_with("##")).collect()
    }

    #[test]
    fn every_flag_is_described_once_and_found_from_each_of_its_commands() {
        let text = markdown();
        let root = crate::cli::description();
        for at in Position::root(&root).descendants() {
            let own = part(&text, &at.path);
            let page = Page::new(&root, &at);
            let entries = page.sections.iter().flat_map(|section| &section.entries);
            for entry in entries.filter(|entry| entry.term.starts_with('-') && !entry.is_inherited)
            {
                let name = format!("`{}`", flag_name(entry).expect("a name"));
                let mut links = own.iter().filter_map(|line| line.strip_prefix("Shared with [`"));
                let linked = links.find(|line| line.contains(&name));
                let home = match linked.and_then(|line| line.split('`').next()) {
                    Some("coracle") => "",
                    Some(path) => path,
                    None => at.path.as_str(),
                };
                let wanted = item(entry);
                assert!(part(&text, home).contains(&wanted.as_str()), "{}: {name}", at.path);
            }
        }
        let mut seen = std::collections::HashSet::new();
        for line in text.lines().filter(|line| line.starts_with("- `-")) {
            assert!(seen.insert(line), "repeated: {line}");
        }
    }

    #[test]
    fn markup_is_escaped_outside_of_code() {
        assert_eq!(escaped("in <dir> or `<dir>` [a: *]"), r"in \<dir> or `<dir>` \[a: \*\]");
    }
}
