//! The command line of a program that runs alone, translated for its parser.

use std::ffi::OsString;

use base::text::parse_bool;
use clap::{Args, Command};
use findings::Findings;
use local::exit::Usage;

use super::list::Part;
use super::table::PARTNERS;
use super::verdict::{Verdict, names, names_value};
use crate::api::features::judge_versions;
use crate::flags::find;
use crate::kubelet::upstream::value_fault;
use crate::logging::LogOptions;

/// Removes the flags that are no options of `A`, and prints the warnings, since the log has not started yet.
/// One error has all refusals.
pub fn translate<A: Args>(part: Part, arguments: Vec<OsString>) -> Result<Vec<OsString>, Usage> {
    CommandLine::read(part, arguments).finish(A::augment_args).map(Settled::warn)
}

/// A command line that the table has judged. It keeps the program's options, and words that only the parser can judge.
pub(crate) struct CommandLine {
    part: Part,
    words: Vec<Word>,
    notes: Vec<String>,
    pub(crate) findings: Findings,
}

pub(crate) struct Settled {
    pub(crate) words: Vec<OsString>,
    pub(crate) warnings: Vec<String>,
}

/// An argument. For a flag whose value is known, it is `--name=value` or a name alone.
struct Word {
    text: OsString,
    /// Empty for any other argument.
    name: String,
    value: String,
}

impl CommandLine {
    pub(crate) fn read(part: Part, arguments: Vec<OsString>) -> Self {
        Self::judge(part, without_unset(part, split(part, arguments)))
    }

    /// As [`Self::read`], but an option keeps its empty value, which has to win over a file that is read later.
    pub(crate) fn read_with_unset(part: Part, arguments: Vec<OsString>) -> Self {
        Self::judge(part, split(part, arguments))
    }

    fn judge(part: Part, words: Vec<Word>) -> Self {
        let mut line =
            Self { part, words: Vec::new(), notes: Vec::new(), findings: Findings::default() };
        let partners: Vec<_> =
            words.iter().map(|word| missing_partner(part, word, &words)).collect();
        let has_level = words.iter().any(|word| word.name == "log-level");
        for (word, partner) in words.into_iter().zip(partners) {
            match partner {
                Some(_) if part.is_default(&word.name, &word.value) => {}
                Some(partner) => {
                    line.notes.push(format!("--{} has no effect without --{partner}", word.name));
                }
                None if word.name == "v" && has_level => {}
                None => line.add(word),
            }
        }
        line
    }

    fn add(&mut self, word: Word) {
        let field = format!("--{}", word.name);
        match word.name.as_str() {
            "v" => match word.value.parse::<u32>() {
                Ok(0..=3) => drop(self.take("log-level")),
                Ok(level) => self.set("log-level", if level < 6 { "debug" } else { "trace" }),
                Err(_) => self.findings.refuse(field, "a number is expected"),
            },
            "logging-format" => self.set("log-format", &word.value),
            // The API server judges its gates once it knows its version.
            "feature-gates" if self.part != Part::ApiServer => {
                self.findings.feature_gates(&field, &word.value);
            }
            name => match Verdict::alone(self.part, name, &word.value) {
                None => self.words.push(word),
                Some(Verdict::Agreed) => {}
                Some(Verdict::Tuning) => self.findings.ignore(field),
                Some(Verdict::Noted(behaviour)) => {
                    self.notes.push(format!("{field} has no effect here: {behaviour}"));
                }
                Some(Verdict::Dispensable(reason) | Verdict::Refused(reason)) => {
                    self.findings.refuse(field, format!("{reason}; leave it out"));
                }
            },
        }
    }

    fn set(&mut self, name: &str, value: &str) {
        self.take(name);
        self.words.push(Word::flag(name, value.into()));
    }

    /// Removes a flag, and returns its last value.
    pub(crate) fn take(&mut self, name: &str) -> Option<String> {
        self.words.extract_if(.., |word| word.name == name).map(|word| word.value).last()
    }

    /// `options` adds the program's flags to a command. They are needed only to complete a refusal.
    pub(crate) fn finish(mut self, options: fn(Command) -> Command) -> Result<Settled, Usage> {
        if self.findings.has_refusals() {
            let command = Command::new("coracle").no_binary_name(true);
            self.add_later_refusals(options(LogOptions::augment_args(command)));
        }
        let ignored = self.findings.finish().map_err(|refusals| Usage(refusals.to_string()))?;
        self.notes.extend(ignored.warning());
        let words = self.words.into_iter().map(|word| word.text).collect();
        Ok(Settled { words, warnings: self.notes })
    }

    /// Adds what the next attempt would be told by the parser, or by the API server's check of features.
    fn add_later_refusals(&mut self, mut command: Command) {
        for word in self.words.iter().filter(|word| !word.name.is_empty()) {
            let field = format!("--{}", word.name);
            if find(&command, &word.name).is_none() {
                self.findings.refuse(field, "it is unknown; see --help");
            } else if word.name == "runtime-config" {
                judge_versions(&mut self.findings, &field, &word.value);
            } else if word.name == "feature-gates" {
                self.findings.feature_gates(&field, &word.value);
                // These depend on a version that is not chosen yet.
                self.findings.take_gates();
            } else if word.text.as_encoded_bytes().contains(&b'=') {
                let words = crate::switches::normalize(&command, std::slice::from_ref(&word.text));
                if let Some(fault) = value_fault(command.try_get_matches_from_mut(words.words)) {
                    self.findings.refuse(field, fault);
                }
            }
        }
    }
}

impl Settled {
    pub(crate) fn warn(self) -> Vec<OsString> {
        for warning in &self.warnings {
            eprintln!("warning: {}", local::output::error_text(warning));
        }
        self.words
    }
}

impl Word {
    fn flag(name: &str, value: OsString) -> Self {
        let mut text = OsString::from(format!("--{name}="));
        text.push(&value);
        Self { text, name: name.to_owned(), value: value.to_string_lossy().into_owned() }
    }

    fn other(text: OsString) -> Self {
        Self { text, name: String::new(), value: String::new() }
    }

    fn may_await_value(&self) -> bool {
        self.text.to_str().is_some_and(|text| text.starts_with('-') && !text.contains('='))
    }
}

/// Reads the arguments as Go's flags do. A switch may also have its value in the next word.
fn split(part: Part, arguments: Vec<OsString>) -> Vec<Word> {
    let mut words: Vec<Word> = Vec::new();
    let mut arguments = arguments.into_iter().peekable();
    while let Some(argument) = arguments.next() {
        let text = argument.to_str().unwrap_or_default();
        let flag = text.strip_prefix("--").or(text.strip_prefix('-')).unwrap_or_default();
        let name = flag.split('=').next().unwrap_or_default().replace('_', "-");
        let listed = part.flag(&name);
        let is_known = listed.is_some() || Verdict::alone(part, &name, "").is_some();
        let value = match flag.split_once('=') {
            _ if !is_known && !text.starts_with("--") => {
                // The templates of envtest's arguments leave empty words, and upstream skips them.
                if !argument.is_empty() || words.last().is_some_and(Word::may_await_value) {
                    words.push(Word::other(argument));
                }
                continue;
            }
            Some((_, value)) => Some(value.into()),
            // The value of `--kubelet-arg` may look like a flag.
            None if listed.map_or(name.ends_with("-arg"), |flag| !flag.is_bool) => arguments.next(),
            None if listed.is_some() => {
                arguments.next_if(|next| next.to_str().and_then(parse_bool).is_some())
            }
            None => arguments.next_if(|next| is_known && !next.to_string_lossy().starts_with('-')),
        };
        match value {
            Some(value) => words.push(Word::flag(&name, value)),
            // The parser tells that the value is missing.
            None if listed.is_some_and(|flag| !flag.is_bool) => words.push(Word::other(argument)),
            None => {
                words.push(Word { text: format!("--{name}").into(), name, value: "true".into() })
            }
        }
    }
    words
}

/// Leaves out the flags with an empty default as their value. Such a text also ends the earlier ones.
fn without_unset(part: Part, words: Vec<Word>) -> Vec<Word> {
    let mut kept: Vec<Word> = Vec::new();
    for word in words {
        if !part.is_unset(&word.name, &word.value) {
            kept.push(word);
        } else if part.flag(&word.name).is_some_and(|flag| flag.is_text) {
            kept.retain(|earlier| earlier.name != word.name);
        }
    }
    kept
}

fn missing_partner(part: Part, word: &Word, all: &[Word]) -> Option<&'static str> {
    let is_word =
        |known: &str| names(known, &word.name) || names_value(known, &word.name, &word.value);
    let mut rows = PARTNERS.iter();
    let (.., partner) =
        rows.find(|(parts, words, _)| parts.contains(&part) && words.split(' ').any(is_word))?;
    let last = all.iter().rfind(|other| other.name == *partner);
    last.is_none_or(|last| part.is_default(partner, &last.value)).then_some(*partner)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The words that remain and the warnings, or the refusal. Two spaces enclose an empty word.
    fn outcome(part: Part, line: &str) -> String {
        let line = CommandLine::read(part, line.split(' ').map(OsString::from).collect());
        match line.finish(crate::api::alone::Options::augment_args) {
            Ok(Settled { words, warnings }) => {
                let words = words.iter().map(|word| word.to_string_lossy().into_owned());
                words.chain(warnings).collect::<Vec<_>>().join(" ")
            }
            Err(Usage(refusal)) => refusal,
        }
    }

    #[test]
    fn defaults_pass_by_value_and_options_stay() {
        for (line, expected) in [
            ("x --secure-port 1  --a  --b=1 ", "x --secure-port=1 --a  --b=1"),
            ("--enable-aggregator-routing --profiling=False rest", "rest"),
            (
                "--storage_backend etcd3 --event-ttl=3600s --goaway-chance 0.0 --livez-grace-period=0",
                "",
            ),
            ("--token-auth-file=a --token-auth-file= --oidc-username-claim=sub", ""),
            ("--v=2 --logging-format json", "--log-format=json"),
            (
                "--enable-admission-plugins=A --enable-admission-plugins=",
                "--enable-admission-plugins=A",
            ),
            ("--profiling false --anonymous-auth false", "--anonymous-auth=false"),
            ("--v=6 --v=2", ""),
            ("--v=4 -v 6", "--log-level=trace"),
            ("--v=4 --log-level warn -h", "--log-level warn -h"),
        ] {
            assert_eq!(outcome(Part::ApiServer, line), expected);
        }
    }

    #[test]
    fn tuning_and_flags_without_their_partner_get_a_warning() {
        let idle = "--cluster-cidr has no effect without --allocate-node-cidrs";
        for (line, expected) in [
            (
                "--kube-api-qps 99 --logtostderr --node-monitor-period=2s",
                "these settings have no effect here: --kube-api-qps, --logtostderr, --node-monitor-period",
            ),
            ("--cluster-cidr=a", idle),
            ("--allocate-node-cidrs --cluster-cidr=a", "--allocate-node-cidrs --cluster-cidr=a"),
            (
                "--cluster-cidr=a --allocate-node-cidrs=0",
                format!("--allocate-node-cidrs=0 {idle}").as_str(),
            ),
            (
                "--cluster-signing-cert-file=a --cluster-signing-key-file=",
                "--cluster-signing-cert-file has no effect without --cluster-signing-key-file",
            ),
        ] {
            assert_eq!(outcome(Part::Controllers, line), expected);
        }
    }

    #[test]
    fn all_refusals_come_in_one_message() {
        let line = "--storage-backend=etcd2 --tracing-config-file a --v=many --secure-port=x --sideways \
                    --feature-gates=Sideways=true --runtime-config=batch/v1=false --anonymous-auth=0";
        let refusal = outcome(Part::ApiServer, line);
        assert!(refusal.starts_with("7 settings are refused"), "{refusal}");
    }
}
