//! The flag for the output format, and tables, sizes and time stamps for people.

use jiff::Timestamp;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum)]
pub enum Format {
    #[default]
    #[value(alias = "table")]
    Text,
    Json,
}

// Every listing flattens this. A doc comment here would become the help of the commands.
#[derive(Clone, Copy, Debug, Default, clap::Args)]
pub struct OutputFlag {
    /// Output format
    #[arg(short, long, value_name = "FORMAT", value_enum, default_value_t)]
    pub output: Format,
}

impl OutputFlag {
    pub fn is_json(self) -> bool {
        self.output == Format::Json
    }
}

/// Prints indented JSON.
pub fn json(value: &impl serde::Serialize) -> anyhow::Result<()> {
    println!("{}", serde_json::to_string_pretty(value)?);
    Ok(())
}

/// Prints columns as kubectl does.
pub fn table(header: &[&str], rows: Vec<Vec<String>>) {
    println!("{}", table_text(header, rows));
}

/// The same as text, without a final newline.
pub fn table_text(header: &[&str], rows: Vec<Vec<String>>) -> String {
    let mut table = comfy_table::Table::new();
    table.load_style(comfy_table::presets::NOTHING).set_header(header).add_rows(rows);
    for column in table.column_iter_mut() {
        column.set_padding((0, 3));
    }
    table.trim_fmt()
}

/// One line, without the characters that steer a terminal or reorder text.
pub fn printable(text: &str) -> String {
    let replaced = text.chars().map(|letter| match letter {
        '\n' | '\t' => ' ',
        '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}' => char::REPLACEMENT_CHARACTER,
        _ if letter.is_control() => char::REPLACEMENT_CHARACTER,
        _ => letter,
    });
    replaced.collect()
}

/// An error with its causes (the alternate form), for a terminal. A cause may quote a server or a file, so only its line breaks stay.
pub fn error_text(error: &impl std::fmt::Display) -> String {
    format!("{error:#}").lines().map(printable).collect::<Vec<_>>().join("\n")
}

pub fn size(bytes: u64) -> String {
    match bytes {
        ..1_000_000 => format!("{} kB", bytes.div_ceil(1000)),
        1_000_000..1_000_000_000 => format!("{:.1} MB", bytes as f64 / 1e6),
        _ => format!("{:.1} GB", bytes as f64 / 1e9),
    }
}

/// The present in UTC, for names that sort by age.
pub fn stamp() -> String {
    Timestamp::now().strftime("%Y%m%d-%H%M%S-%3f").to_string()
}

/// Prints a line on standard error. Unlike `eprintln!`, it does not end the process if nobody reads that any more.
pub fn tell(line: &str) {
    use std::io::Write;
    let _ = writeln!(std::io::stderr(), "{line}");
}

/// Asks on standard error, and reads the answer from standard input.
pub fn ask(question: &str) -> std::io::Result<bool> {
    eprint!("{question} [y/N]: ");
    let answer = std::io::stdin().lines().next().transpose()?.unwrap_or_default();
    Ok(matches!(answer.trim().to_lowercase().as_str(), "y" | "yes"))
}

pub fn confirm_deletion(what: &str) -> anyhow::Result<()> {
    let is_agreed = ask(&format!("This deletes {what}. Proceed?"))?;
    anyhow::ensure!(is_agreed, "nothing was changed; --force does not ask");
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_keeps_its_lines_and_steers_no_terminal() {
        let error = anyhow::anyhow!("a \x1b[35mb\rc\u{9b}\n  d").context("pull");
        assert_eq!(error_text(&error), "pull: a \u{fffd}[35mb\u{fffd}c\u{fffd}\n  d");
    }
}
