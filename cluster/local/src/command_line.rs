//! The words after `coracle` in the command line of another process.

use std::ops::Range;

use anyhow::Context;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, Deserialize, Serialize)]
pub struct CommandLine(pub Vec<String>);

impl CommandLine {
    pub fn of_process(pid: u32) -> anyhow::Result<Self> {
        let text = std::fs::read_to_string(format!("/proc/{pid}/cmdline"))
            .with_context(|| format!("cannot read the command line of process {pid}"))?;
        Ok(Self(text.split_terminator('\0').skip(1).map(str::to_owned).collect()))
    }

    /// Each `--flag value` and `--flag=value`, with the positions of its words.
    fn pairs(&self) -> impl Iterator<Item = (&str, &str, Range<usize>)> {
        let flags = self.0.iter().enumerate().filter(|(_, word)| word.starts_with("--"));
        flags.filter_map(|(at, word)| match word.split_once('=') {
            Some((flag, value)) => Some((flag, value, at..at + 1)),
            None => {
                let value = self.0.get(at + 1).filter(|next| !next.starts_with("--"))?;
                Some((word.as_str(), value.as_str(), at..at + 2))
            }
        })
    }

    pub fn has(&self, flag: &str) -> bool {
        self.0.iter().any(|word| word.split('=').next() == Some(flag))
    }

    pub fn value(&self, flag: &str) -> Option<&str> {
        self.pairs().find(|pair| pair.0 == flag).map(|pair| pair.1)
    }

    /// Removes a flag and returns its value.
    pub fn take(&mut self, flag: &str) -> Option<String> {
        let (_, value, words) = self.pairs().find(|pair| pair.0 == flag)?;
        let value = value.to_owned();
        self.0.drain(words);
        Some(value)
    }

    pub fn set(&mut self, flag: &str, value: impl std::fmt::Display) {
        self.take(flag);
        self.0.push(format!("{flag}={value}"));
    }

    /// Flags that name a file or a directory, with their values.
    pub fn paths(&self) -> Vec<(String, String)> {
        const ENDINGS: [&str; 7] =
            ["file", "config", "-conf", "-dir", "-path", "repository", "--private-registry"];
        self.pairs()
            .filter(|(flag, ..)| ENDINGS.iter().any(|ending| flag.ends_with(ending)))
            .filter(|(flag, ..)| *flag != "--runtime-config")
            .filter(|(_, value, _)| !matches!(*value, "" | "-") && !value.contains("://"))
            .map(|(flag, value, _)| (flag.to_owned(), value.to_owned()))
            .collect()
    }

    /// Makes the line independent of the working directory.
    pub fn make_paths_absolute(&mut self) -> anyhow::Result<()> {
        for (flag, path) in self.paths() {
            self.set(&flag, std::path::absolute(path)?.display());
        }
        Ok(())
    }
}

/// The words, quoted for a POSIX shell.
impl std::fmt::Display for CommandLine {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.0.iter().map(|word| quote(word)).collect::<Vec<_>>().join(" "))
    }
}

/// True if neither a shell nor systemd gives any character of the word a meaning.
pub fn is_plain(word: &str) -> bool {
    !word.is_empty() && word.chars().all(|c| c.is_ascii_alphanumeric() || "-_=/.,:".contains(c))
}

pub fn quote(word: &str) -> String {
    if is_plain(word) { word.to_owned() } else { format!("'{}'", word.replace('\'', r"'\''")) }
}

impl From<&str> for CommandLine {
    fn from(line: &str) -> Self {
        Self(line.split(' ').map(str::to_owned).collect())
    }
}

/// The name in `--name=value`.
pub fn flag_name(word: &str) -> &str {
    word.split_once('=').map_or(word, |(name, _)| name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_spellings_of_a_flag_are_edited() {
        let mut line = CommandLine::from("up --memory --token a --token-file=b --audit-log-path -");
        assert_eq!((line.has("--memory"), line.value("--memory")), (true, None));
        assert_eq!(line.paths(), [("--token-file".to_owned(), "b".to_owned())]);
        assert_eq!(line.take("--token").as_deref(), Some("a"));
        line.set("--token-file", "it's $x");
        assert_eq!(line.to_string(), r"up --memory --audit-log-path - '--token-file=it'\''s $x'");
    }
}
