//! containerd's `config.toml`, also as a drop-in or as a template of k3s.
//!
//! A template is not executed. Its actions stand for k3s's own settings, which the node has from their sources, so only
//! the lines that hold without any action are read.

use std::path::{Path, PathBuf};

use base::error::chain;
use serde_json::{Map, Value};

use crate::image::error::Error;

/// The actions that an `end` closes.
const BLOCKS: [&str; 5] = ["block", "define", "if", "range", "with"];
/// Stands in for the text that an action decides. TOML does not allow this character.
const COMPUTED: char = '\0';
/// k3s fills this `config_path` from registries.yaml, so its files may be out of date.
const K3S_HOSTS: &str = "agent/etc/containerd/certs.d";

/// One file of containerd's configuration.
pub struct ContainerdConfig {
    pub document: Value,
    /// The numbers of the lines that depend on an action, and are left out.
    pub computed_lines: Vec<usize>,
}

impl ContainerdConfig {
    /// No error quotes the file, which may have passwords.
    pub fn read(path: &Path) -> Result<Self, Error> {
        let text = base::textfile::read(path)
            .map_err(|error| Error::Settings { reason: chain(&error) })?;
        let (literal, computed_lines) = literal_lines(&mark_actions(&text));
        let document = toml::from_str::<Value>(&literal).map_err(|error| {
            let offset = error.span().map_or(0, |span| span.start);
            let line = literal.bytes().take(offset).filter(|byte| *byte == b'\n').count() + 1;
            Error::Settings { reason: format!("{}: line {line} is not valid TOML", path.display()) }
        })?;
        Ok(Self { document, computed_lines })
    }

    /// The table `registry`, whose plug-in has another name in each version of the format.
    pub(super) fn registry(&self) -> Map<String, Value> {
        let plugins = self.document["plugins"].as_object().into_iter().flat_map(Map::values);
        plugins.filter_map(|plugin| plugin["registry"].as_object().cloned()).flatten().collect()
    }

    /// The existing directories of `config_path`.
    pub(super) fn hosts_directories(&self) -> Vec<PathBuf> {
        let registry = self.registry();
        let list = registry.get("config_path").and_then(Value::as_str).unwrap_or_default();
        let paths = list.split(':').map(PathBuf::from);
        paths.filter(|path| Self::reads_hosts_in(path)).collect()
    }

    /// True if pulls use this entry of `config_path`.
    pub fn reads_hosts_in(directory: &Path) -> bool {
        directory.is_dir() && !directory.ends_with(K3S_HOSTS)
    }

    /// The part of a template that is read. Each line keeps its number, and is empty if an action decides it.
    pub fn literal_text(template: &str) -> String {
        literal_lines(&mark_actions(template)).0
    }
}

/// Removes the actions, and puts [`COMPUTED`] for their values and for the text within blocks. Lines keep their numbers.
fn mark_actions(template: &str) -> String {
    let mut marked = String::new();
    let mut depth = 0_usize;
    let mut rest = template;
    while let Some((text, after)) = rest.split_once("{{")
        && let Some((action, after)) = after.split_once("}}")
    {
        let is_kept = |letter: char| depth == 0 || letter.is_whitespace() || letter == '#';
        marked.extend(text.chars().map(|letter| if is_kept(letter) { letter } else { COMPUTED }));
        match action.trim_matches('-').split_whitespace().next().unwrap_or_default() {
            "end" => depth = depth.saturating_sub(1),
            "else" | "template" => {}
            word if BLOCKS.contains(&word) => depth += 1,
            word if word.starts_with("/*") || action.contains(":=") => {}
            _ => marked.push(COMPUTED),
        }
        marked.extend(action.matches('\n'));
        rest = after;
    }
    marked + rest
}

/// Blanks the marked lines, and the tables whose names are marked. Also returns the numbers of those lines.
fn literal_lines(marked: &str) -> (String, Vec<usize>) {
    let mut literal = String::new();
    let mut computed = Vec::new();
    let mut is_table_computed = false;
    for (index, line) in marked.lines().map(str::trim).enumerate() {
        if line.starts_with('[') {
            is_table_computed = line.contains(COMPUTED);
        }
        let is_setting = !line.is_empty() && !line.starts_with('#');
        if is_setting && (is_table_computed || line.contains(COMPUTED)) {
            computed.push(index + 1);
        } else if is_setting {
            literal.push_str(line);
        }
        literal.push('\n');
    }
    (literal, computed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_lines_that_no_action_decides_are_read() {
        for (template, expected, left_out) in [
            ("{{ template \"base\" . }}\na=1", "a=1", vec![]),
            ("{{- /* two\nlines */ -}}\na={{ .A }}\nb=1", "b=1", vec![3]),
            (
                "{{if .A}}\n{{range .B}}\na=1\n{{end}}\n{{else}}\nb=1\n{{- end}}\nc=1",
                "c=1",
                vec![3, 6],
            ),
            ("[a.\"{{ .A }}\"]\nb=1\n[c]\n# {{ .A }}", "[c]", vec![1, 2]),
        ] {
            let (literal, computed) = literal_lines(&mark_actions(template));
            assert_eq!((literal.trim(), computed), (expected, left_out), "{template}");
        }
    }
}
