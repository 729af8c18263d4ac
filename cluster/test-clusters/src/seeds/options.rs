//! The flags of a suite's run and of a search, and the command line that replays a failure.

use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::Context;
use local::command_line::{CommandLine, flag_name};
use local::exit::Usage;
use serde_json::{Map, Value};
use settings::declaration::Topic;

use crate::report::{ReportFile, output_file};

/// The flags that only a search has, all but the first two with a value.
const OF_SEARCH: [&str; 10] = [
    "--keep-going",
    "--strict",
    "--jobs",
    "--seeds",
    "--seed",
    "--run-timeout",
    "--patience",
    "--junit",
    "--prove-role",
    "--report",
];

#[derive(Debug, clap::Args)]
pub struct SuiteOptions {
    /// A fault rule, such as '{fault: conflict, resource: secrets}', after those of --rules; may be repeated
    #[arg(long, value_name = "RULE", value_parser = crate::rules::parse)]
    #[arg(help_heading = Topic::Testing.heading())]
    fault: Vec<Value>,
    /// Write a report of the run to a file that ends in .html, .json, .txt, or .yaml for the smallest role
    #[arg(long, value_name = "FILE", value_parser = ReportFile::parse)]
    pub report: Option<ReportFile>,
    /// Run the command with the faults of the seeds 1 to N, and shrink those of the first seed that breaks it
    #[arg(long, value_name = "N", group = "search", value_parser = clap::value_parser!(u64).range(1..))]
    seeds: Option<u64>,
    /// The same for this one seed
    #[arg(long, value_name = "S", group = "search")]
    seed: Option<u64>,
    /// Try all seeds, and print each distinct failure
    #[arg(long, requires = "seeds", conflicts_with = "seed")]
    pub(super) keep_going: bool,
    /// Fail on warnings too: other values in the objects, a loop, or a failure that does not repeat
    #[arg(long, requires = "search")]
    pub(super) strict: bool,
    /// Run this many seeds at once, if the suite passes beside copies of itself
    #[arg(long, value_name = "N", default_value_t = 1, requires = "search", value_parser = clap::value_parser!(u8).range(1..=64))]
    pub(super) jobs: u8,
    /// Timeout of each run of a search [default: 2m plus five times the first run's time]
    #[arg(long, value_name = "DURATION", requires = "search", value_parser = base::duration::parse)]
    pub(super) run_timeout: Option<Duration>,
    /// Longest wait for a controller to repeat a failed request, before it counts as broken and not as late
    #[arg(long, value_name = "DURATION", default_value = "70s", value_parser = base::duration::parse)]
    #[arg(help_heading = Topic::Testing.heading())]
    pub(super) patience: Duration,
    /// Write a test case for each seed to this file, as the search goes on
    #[arg(long, value_name = "FILE", requires = "search", value_parser = output_file)]
    #[arg(help_heading = Topic::Testing.heading())]
    pub(super) junit: Option<PathBuf>,
}

impl SuiteOptions {
    pub fn is_search(&self) -> bool {
        self.seeds.is_some() || self.seed.is_some()
    }

    pub(super) fn range(&self) -> RangeInclusive<u64> {
        self.seed.map_or(1..=self.seeds.unwrap_or_default(), |seed| seed..=seed)
    }

    /// The document of `--rules` with the rules of `--fault`.
    pub fn rules(&self, of_file: Option<&Value>) -> anyhow::Result<Map<String, Value>> {
        let own = of_file.map_or(Some(Map::new()), |own| own.as_object().cloned());
        let own = own.context(Usage("--rules: a map of lists is expected".to_owned()))?;
        Ok(with_faults(&own, self.fault.clone()))
    }
}

/// Without further rules the document stays as it is, and is judged so.
pub(super) fn with_faults(own: &Map<String, Value>, further: Vec<Value>) -> Map<String, Value> {
    let mut document = own.clone();
    if !further.is_empty() {
        match document.entry("faults").or_insert(Value::Null) {
            Value::Array(faults) => faults.extend(further),
            none @ Value::Null => *none = further.into(),
            _ => {}
        }
    }
    document
}

/// The words of a search, with `flags` in the place of its own. The suite's command has `command_words` of them.
pub(super) fn replay(words: &[String], command_words: usize, flags: Vec<String>) -> CommandLine {
    let (own, command) = words.split_at(words.len().saturating_sub(command_words));
    let (mut own, mut kept) = (own.iter(), Vec::new());
    while let Some(word) = own.next() {
        if OF_SEARCH[2..].contains(&word.as_str()) {
            own.next();
        } else if word != "--" && !OF_SEARCH.contains(&flag_name(word)) {
            kept.push(word.clone());
        }
    }
    CommandLine([kept, flags, vec!["--".to_owned()], command.to_vec()].concat())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_replay_loses_the_flags_of_the_search_and_keeps_those_of_the_command() {
        let words = CommandLine::from(
            "coracle run --seeds 9 --keep-going --level api --junit=a.xml go test --seed 1",
        )
        .0;
        let flags = vec!["--fault".to_owned(), "{fault: cut}".to_owned()];
        let expected = "coracle run --level api --fault '{fault: cut}' -- go test --seed 1";
        assert_eq!(replay(&words, 4, flags).to_string(), expected);
    }
}
