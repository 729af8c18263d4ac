//! A page as `--help` prints it.

use std::ffi::OsStr;
use std::process::ExitCode;

use clap::builder::StyledStr;
use clap::error::ErrorKind;
use nix::libc;

use super::page::{Entry, Page};
use super::position::locate;

const MAX_WIDTH: usize = 100;
const MIN_WIDTH: usize = 60;
/// A longer term has a line to itself.
const MAX_TERM: usize = 26;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Extent {
    /// `-h`: the first paragraph on each flag.
    Summary,
    Normal,
    /// `--help-all`: the rare flags too.
    All,
}

/// Prints the page that the words after `coracle` ask for. `None` if `error` is no request for help.
pub fn answer(error: &clap::Error, words: &[impl AsRef<OsStr>]) -> Option<ExitCode> {
    let words: Vec<_> = words.iter().map(|word| word.as_ref().to_string_lossy()).collect();
    let has = |flag: &str| words.iter().any(|word| *word == flag);
    let lacks_command = error.kind() == ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand;
    let extent = match () {
        () if has("--help-all") => Extent::All,
        () if error.kind() != ErrorKind::DisplayHelp && !lacks_command => return None,
        () if has("-h") => Extent::Summary,
        () => Extent::Normal,
    };
    let root = crate::cli::description();
    let text = StyledStr::from(render(&Page::new(&root, &locate(&root, &words)), extent, width()));
    if lacks_command {
        eprint!("{text}");
        return Some(crate::exit::usage());
    }
    // clap knows whether the output takes styles.
    Some(match clap::Command::new("coracle").override_help(text).print_help() {
        Ok(()) => ExitCode::SUCCESS,
        Err(_) => ctl::end_by_sigpipe(),
    })
}

fn width() -> usize {
    let mut size = libc::winsize { ws_row: 0, ws_col: 0, ws_xpixel: 0, ws_ypixel: 0 };
    // SAFETY: the request writes one `winsize`.
    let is_terminal =
        unsafe { libc::ioctl(libc::STDOUT_FILENO, libc::TIOCGWINSZ, &raw mut size) } == 0;
    match usize::from(size.ws_col) {
        columns if is_terminal && columns > 0 => columns.clamp(MIN_WIDTH, MAX_WIDTH),
        _ => MAX_WIDTH,
    }
}

fn bold(text: &str) -> String {
    format!("\x1b[1m{text}\x1b[0m")
}

fn render(page: &Page, extent: Extent, width: usize) -> String {
    let mut blocks = vec![wrap(&page.about, width).join("\n")];
    blocks.push(format!("{} {}", bold("Usage:"), page.usage));
    let examples = page.examples.iter().flat_map(|example| example.lines());
    blocks.push(examples.fold(bold("Examples:"), |block, line| block + "\n  " + line));
    let (rare, shown): (Vec<_>, Vec<_>) =
        page.sections.iter().partition(|section| section.is_rare && extent != Extent::All);
    for section in &shown {
        let terms = section.entries.iter().map(|entry| entry.term.len());
        let column = terms.filter(|length| *length <= MAX_TERM).max().unwrap_or(MAX_TERM);
        let is_abridged = extent == Extent::Summary || !rare.is_empty();
        let mut block = bold(&format!("{}:", section.heading));
        for Entry { term, summary, text, .. } in &section.entries {
            block += &row(term, if is_abridged { summary } else { text }, column, width);
        }
        blocks.push(block);
    }
    if !rare.is_empty() {
        let topics: Vec<&str> = rare.iter().map(|section| section.heading.as_str()).collect();
        let terms = Vec::from_iter(
            rare.iter().flat_map(|section| &section.entries).map(|entry| &entry.term),
        );
        let what =
            if terms.iter().all(|term| term.starts_with('-')) { "flags" } else { "commands" };
        let hint = format!("--help-all shows {} more {what}: {}.", terms.len(), topics.join("; "));
        blocks.push(wrap(&hint, width).join("\n"));
    }
    blocks.extend((!page.closing.is_empty()).then(|| wrap(&page.closing, width).join("\n")));
    blocks.join("\n\n") + "\n"
}

/// Begins with a line break.
fn row(term: &str, text: &str, column: usize, width: usize) -> String {
    let indent = column + 4;
    let mut row = format!("\n  {}", bold(term));
    for (number, line) in wrap(text, width - indent).iter().enumerate() {
        match number {
            _ if line.is_empty() => {}
            0 if term.len() <= column => row += &" ".repeat(column + 2 - term.len()),
            _ => row += &format!("\n{}", " ".repeat(indent)),
        }
        row += line;
    }
    row
}

/// Indented lines stay as they are.
fn wrap(text: &str, width: usize) -> Vec<String> {
    let mut lines = Vec::new();
    for paragraph in text.lines() {
        if paragraph.starts_with(' ') {
            lines.push(paragraph.to_owned());
            continue;
        }
        let mut line = String::new();
        for word in paragraph.split(' ') {
            if !line.is_empty() && line.chars().count() + word.chars().count() >= width {
                lines.push(std::mem::take(&mut line));
            }
            line += if line.is_empty() { "" } else { " " };
            line += word;
        }
        lines.push(line);
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::help::position::Position;

    fn text(root: &clap::Command, at: &Position<'_>, extent: Extent) -> String {
        StyledStr::from(render(&Page::new(root, at), extent, MAX_WIDTH)).to_string()
    }

    #[test]
    fn the_pages_of_the_first_hour_fit_on_two_screens() {
        let root = crate::cli::description();
        for command in ["help", "up", "server", "agent"] {
            let page = text(&root, &locate(&root, &[command]), Extent::Normal);
            assert!(page.lines().count() <= 90, "{page}");
        }
    }

    #[test]
    fn the_first_screen_has_at_most_twenty_commands() {
        let root = crate::cli::description();
        let page = text(&root, &Position::root(&root), Extent::Normal);
        let shown =
            root.get_subcommands().filter(|one| page.contains(&format!("\n  {} ", one.get_name())));
        assert!((10..=20).contains(&shown.count()) && page.contains("more commands"), "{page}");
        assert!(page.contains("\n  start ") && page.contains("\n  ctl "), "{page}");
    }

    #[test]
    fn an_abridged_page_lists_the_flags_of_its_examples() {
        let root = crate::cli::description();
        for command in ["up", "server", "agent", "run", "test-cluster"] {
            let page = text(&root, &locate(&root, &[command]), Extent::Normal);
            let call = format!("coracle {command} ");
            let examples = page.lines().filter_map(|line| Some(line.split_once(&call)?.1));
            let words = examples.flat_map(|line| line.split(' ').take_while(|word| *word != "--"));
            for flag in words.filter(|word| word.starts_with("--")) {
                let name = flag.split('=').next().unwrap_or(flag);
                assert!(page.contains(&format!("\n  {name}")), "{command} {name}");
            }
        }
    }

    #[test]
    fn no_flag_and_no_command_is_left_out() {
        let root = crate::cli::description();
        for at in Position::root(&root).descendants() {
            let page = text(&root, &at, Extent::All);
            let flags = at.command.get_arguments().filter(|flag| !flag.is_hide_set());
            for flag in flags.filter_map(clap::Arg::get_long) {
                let is_listed = page.contains(&format!(" --{flag}"));
                assert!(is_listed || matches!(flag, "help" | "version"), "{}: {flag}", at.path);
            }
            for child in at.children() {
                let row = format!("\n  {}", child.command.get_name());
                let is_listed = [" ", ","].iter().any(|end| page.contains(&(row.clone() + end)));
                assert!(is_listed, "coracle/src/help/layout.rs lacks {}", child.path);
            }
        }
    }

    #[test]
    fn text_is_wrapped_at_spaces() {
        assert_eq!(wrap("aa bb cc\n\n  dd ee ff", 5), ["aa bb", "cc", "", "  dd ee ff"]);
    }
}
