//! All pages as one page of the manual, in Markdown, without what the pages repeat of each other.

use std::collections::{BTreeMap, HashMap};

use base::order::Order;

use super::layout;
use super::page::{Entry, Page};
use super::position::Position;

/// The hidden command that prints it.
pub const COMMAND: &str = "__reference";
const REGENERATE: &str = "cargo run -p coracle -- __reference > docs/reference/commands.md";
const INTRODUCTION: &str = "This page describes Coracle's commands and their flags. A flag that several commands share \
    is described under the first of them, and the others link there. A flag for a whole group of commands stands under \
    the group. `coracle COMMAND --help` has more examples, and `--help-all` prints all flags of one command.\n\n\
    A switch also takes `=true` and `=false`. The exit code is 0 for success, 1 for a failure and 2 for wrong usage.";

/// The commands whose flags another project defines and documents. The page only names them.
const UPSTREAM_COMMANDS: &str = "ctl certs init join reset store apiserver controller-manager scheduler kubelet proxy dns network";
const UPSTREAM_HEADING: &str = "Commands with upstream flags";
const UPSTREAM_INTRODUCTION: &str = "These commands take the flags of the programs that they replace, such as etcd, \
    etcdctl, CFSSL, kubeadm and the components of Kubernetes. `coracle COMMAND --help` lists the flags, and the \
    [differences from upstream](differences.md) say where Coracle behaves differently.";
/// A command that shares more flags with one other command gets their number instead of their names.
const MAX_SHARED_NAMES: usize = 20;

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
    let (upstream, positions): (Vec<_>, Vec<_>) =
        positions.into_iter().partition(|at| is_upstream(&at.path));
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
    blocks.push(format!("## {UPSTREAM_HEADING}"));
    blocks.push(UPSTREAM_INTRODUCTION.to_owned());
    let top_level = upstream.iter().filter(|at| !at.path.contains(' '));
    blocks.push(top_level.map(summary).collect::<Vec<_>>().join("\n"));
    blocks.join("\n\n") + "\n"
}

fn is_upstream(path: &str) -> bool {
    UPSTREAM_COMMANDS.split(' ').any(|name| path.split_whitespace().next() == Some(name))
}

fn summary(at: &Position<'_>) -> String {
    let about = at.command.get_about().map(ToString::to_string).unwrap_or_default();
    format!("- `{}`: {}", title(&at.path), escaped(&about))
}

fn title(path: &str) -> String {
    format!("coracle {path}").trim_end().to_owned()
}

fn link(label: &str, path: &str) -> String {
    let heading = if is_upstream(path) { UPSTREAM_HEADING.to_lowercase() } else { title(path) };
    format!("[`{label}`](#{})", heading.split_whitespace().collect::<Vec<_>>().join("-"))
}

/// The forms of the command, if they say more than its heading.
fn usage(page: &Page, at: &Position<'_>) -> Option<String> {
    let usage = page.usage.replace(" [OPTIONS]", "");
    let forms: Vec<String> = usage.lines().map(|form| format!("`{}`", form.trim())).collect();
    (usage.trim_end_matches(" <COMMAND>") != title(&at.path))
        .then(|| format!("Usage: {}", forms.join(" or ")))
}

/// The examples of a top-level command, without those that a group borrows from the `later` pages of its commands.
/// A single example is left out, since it says little more than the usage.
fn examples(page: &Page, at: &Position<'_>, later: &[Page]) -> Option<String> {
    if at.path.contains(' ') {
        return None;
    }
    let mut own = page.examples.clone();
    own.retain(|example| !later.iter().any(|other| other.examples.contains(example)));
    let text = own.join("\n");
    (text.lines().count() > 2).then(|| format!("```sh\n{text}\n```"))
}

/// The commands, operands and flags of a page, and then the names of the flags that earlier pages describe.
fn lists(page: &Page, at: &Position<'_>, described: &mut Described) -> Vec<String> {
    let mut blocks = Vec::new();
    let mut shared: BTreeMap<String, Vec<&str>> = BTreeMap::new();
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
                    shared.entry(home.clone()).or_default().push(flag);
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
    blocks.extend(shared_flags(&shared, at));
    blocks
}

/// Links to the flags that earlier pages describe. `shared` has their names by the path of such a page.
fn shared_flags(shared: &BTreeMap<String, Vec<&str>>, at: &Position<'_>) -> Option<String> {
    let mut links = Vec::new();
    let mut counts = Vec::new();
    for (home, flags) in shared {
        if flags.len() > MAX_SHARED_NAMES {
            counts.push(format!(
                "{} flags of {} (see `{} --help-all`)",
                flags.len(),
                link(home, home),
                title(&at.path)
            ));
        } else {
            links.extend(flags.iter().map(|flag| link(flag, home)));
        }
    }
    links.extend(counts);
    (!links.is_empty()).then(|| format!("Also: {}", links.join(", ")))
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
        let mut positions = Position::root(&root).descendants();
        positions.retain(|at| !is_upstream(&at.path));
        let parts: Vec<_> = positions.iter().map(|at| part(&text, &at.path)).collect();
        for (at, own) in positions.iter().zip(&parts) {
            let also = own.iter().find(|line| line.starts_with("Also: ")).unwrap_or(&"");
            let page = Page::new(&root, at);
            let entries = page.sections.iter().flat_map(|section| &section.entries);
            for entry in entries.filter(|entry| entry.term.starts_with('-') && !entry.is_inherited)
            {
                let name = flag_name(entry).expect("a name");
                let wanted = item(entry);
                let index = parts.iter().position(|lines| lines.contains(&wanted.as_str()));
                let home = &positions[index.expect(name)].path;
                let is_found = *home == at.path
                    || also.contains(&link(name, home))
                    || also.contains(&format!("flags of {}", link(home, home)));
                assert!(is_found, "{}: {name}", at.path);
            }
        }
        let mut seen = std::collections::HashSet::new();
        for line in text.lines().filter(|line| line.starts_with("- `-")) {
            assert!(seen.insert(line), "repeated: {line}");
        }
    }

    #[test]
    fn commands_with_upstream_flags_are_only_named() {
        let text = markdown();
        for name in UPSTREAM_COMMANDS.split(' ') {
            assert!(text.contains(&format!("\n- `coracle {name}`: ")), "{name}");
            assert!(!text.contains(&format!("## coracle {name}\n")), "{name}");
        }
    }

    #[test]
    fn markup_is_escaped_outside_of_code() {
        assert_eq!(escaped("in <dir> or `<dir>` [a: *]"), r"in \<dir> or `<dir>` \[a: \*\]");
    }
}
