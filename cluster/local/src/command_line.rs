//! The words after `coracle` in the command line of another process.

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
    fn words_are_quoted_for_a_shell() {
        assert_eq!(CommandLine::from("up --apply=it's$x").to_string(), r"up '--apply=it'\''s$x'");
    }
}
