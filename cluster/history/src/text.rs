//! Changes and differences for a terminal. Every text from the cluster passes `printable`.

use std::io::IsTerminal;

use apiserver::history::api::{Action, Change};
use apiserver::history::fields::Field;
use clap::ColorChoice;
use clap::builder::styling::{AnsiColor, Style};
use local::choice::variable;
use local::output::printable;
use serde_json::Value;

pub const RED: Style = AnsiColor::Red.on_default();
pub const GREEN: Style = AnsiColor::Green.on_default();
pub const YELLOW: Style = AnsiColor::Yellow.on_default();
pub const DIM: Style = Style::new().dimmed();

#[derive(Clone, Copy, Debug, Default, clap::Args)]
pub struct Colours {
    /// Colours: with auto, on a terminal unless NO_COLOR is set
    #[arg(long = "color", value_name = "WHEN", value_enum, default_value_t)]
    choice: ColorChoice,
}

impl Colours {
    pub fn paint(self, style: Style, text: &str) -> String {
        let is_on = match self.choice {
            ColorChoice::Auto => std::io::stdout().is_terminal() && variable("NO_COLOR").is_none(),
            ColorChoice::Always => true,
            ColorChoice::Never => false,
        };
        let style = if is_on { style } else { Style::new() };
        format!("{style}{}{style:#}", printable(text))
    }

    /// A line for each side of each field, and for each line of a text that has several.
    pub fn differences(self, fields: &[Field], more: usize) -> Vec<String> {
        let mut lines = Vec::new();
        for Field { path, from, to } in fields {
            for (sign, style, value) in [('-', RED, from), ('+', GREEN, to)] {
                let parts = match value {
                    None => Vec::new(),
                    Some(Value::String(text)) if text.contains('\n') => {
                        let indented = text.lines().map(|line| format!("  {line}"));
                        [format!("{path}: |")].into_iter().chain(indented).collect()
                    }
                    Some(value) => vec![format!("{path}: {value}")],
                };
                lines.extend(parts.iter().map(|part| self.paint(style, &format!("{sign} {part}"))));
            }
        }
        lines.extend((more > 0).then(|| self.paint(DIM, &format!("and {more} more fields"))));
        lines
    }

    pub fn change(self, change: &Change) -> Vec<String> {
        let client = Some(&change.client).filter(|it| !it.is_empty()).map(|it| format!("  {it}"));
        let head = format!(
            "{}  {}  {}{}",
            self.paint(YELLOW, &change.id.to_string()),
            self.paint(DIM, &time(&change.time)),
            printable(&sentence(change)),
            self.paint(DIM, &client.unwrap_or_default())
        );
        let notes = notes(change).into_iter().map(|note| self.paint(DIM, &note));
        let details = notes.chain(self.differences(&change.fields, change.more_fields));
        [head].into_iter().chain(details.map(|line| format!("    {line}"))).collect()
    }
}

/// To the second, in UTC.
pub fn time(text: &str) -> String {
    text.parse::<jiff::Timestamp>().map_or_else(|_| printable(text), |time| format!("{time:.0}"))
}

pub fn count(count: usize, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

pub fn verb(change: &Change) -> &'static str {
    match (change.action, &*change.verb, &*change.subresource) {
        (Action::Created, "undo" | "restore", _) => "restored",
        (Action::Created, _, _) => "created",
        (Action::Updated, "undo" | "restore", _) => "reverted",
        (Action::Updated, _, "scale") => "scaled",
        (Action::Updated, _, "binding") => "bound",
        (Action::Updated, _, _) => "changed",
        (Action::Deleted, _, "eviction") => "evicted",
        (Action::Deleted, _, _) => "deleted",
        (Action::Removed, _, _) => "removed",
    }
}

pub fn sentence(change: &Change) -> String {
    let Change { user, impersonator, object, others, .. } = change;
    let author =
        if impersonator.is_empty() { user.clone() } else { format!("{impersonator} as {user}") };
    let others = (*others > 0).then(|| format!(", and {} with it", count(*others, "object")));
    format!("{author} {} {object}{}", verb(change), others.unwrap_or_default())
}

pub fn notes(change: &Change) -> Vec<String> {
    let cause = change
        .cause
        .as_ref()
        .map(|cause| format!("because {} (change {})", sentence(cause), cause.id));
    let undone = change.undoes.map(|undone| format!("an undo of change {undone}"));
    let restored = (change.verb == "restore").then(|| "from a backup".to_owned());
    let erased = change.erased.then(|| "its former state is no longer kept".to_owned());
    [cause, undone, restored, erased].into_iter().flatten().collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_clusters_text_steers_no_terminal() -> anyhow::Result<()> {
        let change: Change = serde_json::from_value(json!({
            "id": 7, "time": "2026-01-02T03:04:05.678Z", "user": "a\u{1b}[2J", "impersonator": "b", "client": "c\r",
            "kind": "ConfigMap", "namespace": "n", "name": "m", "others": 1,
            "fields": [{"path": "data.x", "from": "1\n\u{1b}2", "to": "\u{202e}"}],
        }))?;
        let expected = [
            "7  2026-01-02T03:04:05Z  b as a\u{fffd}[2J changed ConfigMap n/m, and 1 object with it  c\u{fffd}",
            "    - data.x: |",
            "    -   1",
            "    -   \u{fffd}2",
            "    + data.x: \"\u{fffd}\"",
        ];
        assert_eq!(Colours { choice: ColorChoice::Never }.change(&change), expected);
        let coloured = Colours { choice: ColorChoice::Always }.change(&change);
        assert_eq!(coloured[2], "    \u{1b}[31m-   1\u{1b}[0m");
        Ok(())
    }
}
