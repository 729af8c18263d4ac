//! The command line and the variables that a systemd unit and its drop-ins give a service.

use std::collections::BTreeMap;
use std::path::PathBuf;

use base::order::CollectOrdered;
use settings::flags::assignments;

#[derive(Default)]
pub struct ServiceCommand {
    /// Empty if there is no such service.
    pub words: Vec<String>,
    pub variables: BTreeMap<String, String>,
    /// The keys and values of the unit and its drop-ins that are in force.
    pub directives: Vec<(String, String)>,
    /// True if the service's manager may make other words or variables of it.
    pub is_uncertain: bool,
}

impl ServiceCommand {
    /// `read` returns the text of a file of variables, or `None` if it is missing.
    pub fn of_unit(
        text: &str,
        read: &dyn Fn(&str) -> anyhow::Result<Option<String>>,
    ) -> anyhow::Result<Self> {
        let directives = directives(text);
        let values = |key: &'static str| {
            directives.iter().filter(move |(name, _)| name == key).map(|(_, value)| value.as_str())
        };
        let pairs = values("Environment").flat_map(|line| words(&line.replace("%%", "%")));
        let mut variables = pairs
            .filter_map(|pair| {
                pair.split_once('=').map(|(name, value)| (name.to_owned(), value.to_owned()))
            })
            .collect_map();
        for file in values("EnvironmentFile") {
            let text = read(file.trim_start_matches('-'))?;
            variables.extend(assignments(&text.unwrap_or_default()));
        }
        let command = values("ExecStart").next_back().unwrap_or_default();
        let mut is_uncertain = values("Environment").chain([command]).any(has_specifier_or_escape)
            || values("EnvironmentFile").any(|file| file.contains(['%', '*', '?']))
            || variables.values().any(|value| has_open_quote(value));
        let mut all = Vec::new();
        for word in words(&command.trim_start_matches(['-', '+', '!']).replace("%%", "%")) {
            match expand(&word, &variables) {
                Some(expanded) => all.extend(expanded),
                None => {
                    is_uncertain = true;
                    all.push(word);
                }
            }
        }
        Ok(Self { words: all, variables, directives, is_uncertain })
    }
}

/// The text of `NAME.service` and its drop-ins. A file hides those of the same name in later directories.
pub fn unit_text(directories: &[PathBuf], name: &str) -> anyhow::Result<String> {
    // The unit has the empty name, and so comes before its drop-ins.
    let mut files = BTreeMap::new();
    for directory in directories {
        let unit = directory.join(format!("{name}.service"));
        let folder = base::file::with_ending(&unit, "d");
        for name in local::files::names(&folder)?.into_iter().filter(|name| name.ends_with(".conf"))
        {
            files.entry(name).or_insert_with_key(|name| folder.join(name));
        }
        if unit.exists() {
            files.entry(String::new()).or_insert(unit);
        }
    }
    let texts = files.values().map(|file| Ok(base::textfile::read(file)? + "\n"));
    Ok(texts.collect::<anyhow::Result<String>>()?.replace("%N", name))
}

/// An empty value drops the earlier ones of its key. Comments may stand amid a continued line.
fn directives(text: &str) -> Vec<(String, String)> {
    let lines: Vec<&str> =
        text.lines().map(str::trim).filter(|line| !line.starts_with(['#', ';'])).collect();
    let text = (lines.join("\n") + "\n").replace("\\\n", " ");
    let mut all: Vec<(String, String)> = Vec::new();
    for (key, value) in text.lines().filter_map(|line| line.split_once('=')) {
        if value.trim().is_empty() {
            all.retain(|(name, _)| name != key.trim());
        } else {
            all.push((key.trim().to_owned(), value.trim().to_owned()));
        }
    }
    all
}

/// True for the first line of a value that has several. The others are not read.
fn has_open_quote(value: &str) -> bool {
    ['"', '\'']
        .into_iter()
        .any(|quote| value.strip_prefix(quote).is_some_and(|rest| !rest.contains(quote)))
}

fn has_specifier_or_escape(line: &str) -> bool {
    line.replace("%%", "").as_bytes().windows(2).any(|pair| match pair {
        [b'%', next] => next.is_ascii_alphabetic(),
        [b'\\', next] => next.is_ascii_alphanumeric() || *next == b'$',
        _ => false,
    })
}

/// Fills in variables as systemd does. `None` if one in braces is unknown.
fn expand(word: &str, variables: &BTreeMap<String, String>) -> Option<Vec<String>> {
    if let Some(name) = word.strip_prefix('$').filter(|name| !name.starts_with(['{', '$'])) {
        return Some(words(variables.get(name).map_or("", String::as_str)));
    }
    let mut expanded = String::new();
    let mut rest = word;
    while let Some((before, after)) = rest.split_once('$') {
        expanded.push_str(before);
        if let Some(braced) = after.strip_prefix('{') {
            let (name, after) = braced.split_once('}')?;
            expanded.push_str(variables.get(name)?);
            rest = after;
        } else {
            expanded.push('$');
            rest = after.strip_prefix('$').unwrap_or(after);
        }
    }
    Some(vec![expanded + rest])
}

/// A command line with systemd's quotes.
pub fn words(line: &str) -> Vec<String> {
    let (mut all, mut word, mut quote, mut letters) =
        (Vec::new(), None::<String>, None, line.chars());
    while let Some(letter) = letters.next() {
        match (letter, quote) {
            ('\\', _) => word.get_or_insert_default().extend(letters.next()),
            ('"' | '\'', None) => (quote, word) = (Some(letter), word.or(Some(String::new()))),
            _ if Some(letter) == quote => quote = None,
            (_, None) if letter.is_whitespace() => all.extend(word.take()),
            _ => word.get_or_insert_default().push(letter),
        }
    }
    all.into_iter().chain(word).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_units_quotes_are_removed() {
        assert_eq!(
            words(r#"/bin/k3s  server '--a' "b c" '--d=\'e\'' ''"#),
            ["/bin/k3s", "server", "--a", "b c", "--d='e'", ""]
        );
    }
}
