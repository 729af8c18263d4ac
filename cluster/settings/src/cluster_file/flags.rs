//! The flags that a translation collects, each checked alone so that a refusal can name the field that it comes from.

use std::path::{Path, PathBuf};

use clap::error::ErrorKind;
use clap::{Arg, ArgAction, Args, Command, ValueHint};
use findings::{Findings, Refusals};
use serde_json::Value;

use super::parts::Part;
use crate::cluster::preload::is_archive;
use crate::flags::name_and_value;
use crate::kubelet::config_file::read as read_file;
use crate::kubelet::upstream::without_flag;
use crate::logging::LogOptions;

/// Flags of the command line that add to a file's, where all others replace them.
const ADDING: [&str; 3] = ["apply", "image", "kube-proxy-arg"];
/// Flags whose file need not exist yet.
const OUTPUTS: [&str; 3] = ["audit-log-path", "pod-manifest-path", "subnet-file"];

/// The command that gets the flags.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Target {
    Up,
    Server,
}

impl Target {
    pub fn name(self) -> &'static str {
        match self {
            Self::Up => "up",
            Self::Server => "server",
        }
    }

    pub(super) fn command(self) -> Command {
        let command = LogOptions::augment_args(Command::new(self.name()).no_binary_name(true));
        let mut command = match self {
            Self::Up => crate::cluster::options::Options::augment_args(command),
            Self::Server => crate::server::Arguments::augment_args(command),
        };
        command.build();
        command
    }
}

pub struct Flags {
    pub(super) target: Target,
    command: Command,
    /// The start of relative paths. Without one, paths stay as they are, and are not looked at.
    directory: Option<PathBuf>,
    /// Flags of the command line, as `--name=value`.
    winners: Vec<String>,
    /// Each as one word, after its field.
    added: Vec<(String, String)>,
    /// Each a field, a KubeletConfiguration and its file. All other settings win over them, so they are read last.
    pub(super) kubelet_documents: Vec<(String, Value, PathBuf)>,
    pub findings: Findings,
    /// Warnings about settings that have another effect here.
    pub(super) remarks: Vec<String>,
}

/// The flags without the refused ones, each after its field, and the warnings or the refusals.
pub type Outcome = (Vec<(String, String)>, Result<Vec<String>, Refusals>);

impl Flags {
    pub fn new(target: Target) -> Self {
        Self {
            target,
            command: target.command(),
            directory: None,
            winners: Vec::new(),
            added: Vec::new(),
            kubelet_documents: Vec::new(),
            findings: Findings::default(),
            remarks: Vec::new(),
        }
    }

    /// Leaves out the flags that the words of a command line have.
    pub fn yielding_to(mut self, words: &[String]) -> Self {
        for (at, word) in words.iter().enumerate() {
            let Some(given) = word.strip_prefix("--") else { continue };
            let next = words.get(at + 1).map_or("", String::as_str);
            let (name, value) = given.split_once('=').unwrap_or((given, next));
            let name = self.find(name).and_then(Arg::get_long).unwrap_or(name).to_owned();
            self.winners.push(format!("--{name}={value}"));
        }
        self
    }

    pub(super) fn set_directory(&mut self, directory: PathBuf) {
        self.directory = Some(directory);
    }

    pub(super) fn find(&self, name: &str) -> Option<&Arg> {
        self.command.get_arguments().find(|flag| {
            flag.get_long() == Some(name)
                || flag.get_all_aliases().is_some_and(|aliases| aliases.contains(&name))
        })
    }

    /// The value of a flag of the command line, or of one that was added.
    pub(super) fn value(&self, name: &str) -> Option<&str> {
        let all = self.winners.iter().chain(self.added.iter().map(|(_, word)| word));
        all.map(|word| name_and_value(word)).find(|flag| flag.0 == name).map(|flag| flag.1)
    }

    /// Adds a flag of the command. A switch takes `true` or `false`.
    pub fn add(&mut self, field: &str, name: &str, value: &str) {
        if let Some(part) = Part::of_flag(name) {
            let (name, value) = name_and_value(value);
            return self.add_argument(&format!("{field} {name}"), part, name, value);
        }
        match name {
            "kubelet-config" => self.add_kubelet_file(field, value),
            "config" | "help" => self.findings.refuse(field, "it is no setting; leave it out"),
            _ => self.add_own(field, name, value),
        }
    }

    fn add_kubelet_file(&mut self, field: &str, path: &str) {
        let file = self.path(path);
        if let Some(document) = self.findings.check(field, read_file(&file)) {
            let file = std::path::absolute(&file).unwrap_or(file);
            self.kubelet_documents.push((field.to_owned(), document, file));
        }
    }

    /// As [`Self::add`], for a flag that needs no translation.
    pub(super) fn add_own(&mut self, field: &str, name: &str, value: &str) {
        let Some(flag) = self.find(name).cloned() else {
            let command = self.target.name();
            let reason = format!("there is no flag --{name}; see `coracle {command} --help-all`");
            return self.findings.refuse(field, reason);
        };
        let name = flag.get_long().unwrap_or(name);
        let is_named = |word: &str| name_and_value(word).0 == name;
        if !ADDING.contains(&name) && self.winners.iter().any(|word| is_named(word)) {
            return;
        }
        let word = match (flag.get_action().takes_values(), value) {
            (true, _) => format!("--{name}={}", self.resolved(&flag, value)),
            (false, "true") => format!("--{name}"),
            (false, "false") => return,
            (false, _) => return self.findings.refuse(field, "true or false is expected"),
        };
        // The kubelet and the API share one list of cipher suites, which must not grow by the other's.
        let may_repeat =
            matches!(flag.get_action(), ArgAction::Append) && name != "tls-cipher-suites";
        let rival = self.added.iter().find(|(_, other)| !may_repeat && is_named(other));
        if self.added.iter().any(|(_, other)| *other == word) {
            return;
        }
        let contradiction = rival.map(|(other, theirs)| {
            format!("it contradicts {other} ({theirs}); one process has one value, so keep one")
        });
        match contradiction.or_else(|| self.fault(&flag, &word)) {
            Some(reason) => self.findings.refuse(field, reason),
            None => self.added.push((field.to_owned(), word)),
        }
    }

    fn fault(&mut self, flag: &Arg, word: &str) -> Option<String> {
        let (name, value) = name_and_value(word);
        let is_read = self.directory.is_some() && is_file(flag) && !OUTPUTS.contains(&name);
        if is_read && !value.contains("://") && !Path::new(value).exists() {
            return Some(format!("{value} does not exist"));
        }
        let error = self.command.try_get_matches_from_mut([word]).err()?;
        matches!(error.kind(), ErrorKind::ValueValidation | ErrorKind::InvalidValue)
            .then(|| without_flag(&error.to_string()))
    }

    /// The value with absolute paths.
    fn resolved(&self, flag: &Arg, value: &str) -> String {
        let Some(directory) = &self.directory else { return value.to_owned() };
        let has_paths = match flag.get_long() {
            Some("image") => is_archive(value, directory),
            _ => is_path(flag),
        };
        // Such flags also take words for standard output and for no directory, and sockets as URLs.
        if !has_paths || matches!(value, "" | "-" | "none") || value.contains("://") {
            return value.to_owned();
        }
        let parts = value.split(|sign: char| Some(sign) == flag.get_value_delimiter());
        parts.map(|part| self.path(part).display().to_string()).collect::<Vec<_>>().join(",")
    }

    /// A path as the file means it. No shell has replaced its `~`.
    pub(super) fn path(&self, text: &str) -> PathBuf {
        let in_home = text.strip_prefix("~/").zip(std::env::var_os("HOME"));
        match (in_home, &self.directory) {
            (Some((rest, home)), _) => Path::new(&home).join(rest),
            (None, Some(directory)) => directory.join(text.strip_prefix("./").unwrap_or(text)),
            (None, None) => PathBuf::from(text),
        }
    }

    /// A file's value as a flag takes it.
    pub(super) fn scalar(&mut self, field: &str, value: &Value) -> Option<String> {
        let reason = match value {
            Value::String(text) => return Some(text.clone()),
            Value::Null => return Some(String::new()),
            // 1.10 has become 1.1 by now.
            Value::Number(number) if number.is_f64() => "put a number with a point in quotes",
            Value::Bool(_) | Value::Number(_) => return Some(value.to_string()),
            Value::Array(_) | Value::Object(_) => "a single value is expected",
        };
        self.findings.refuse(field, reason);
        None
    }

    pub fn finish(mut self) -> Outcome {
        self.read_kubelet_documents();
        let Self { added, findings, remarks, .. } = self;
        let warning = findings.finish().map(|ignored| ignored.warning());
        (added, warning.map(|warning| remarks.into_iter().chain(warning).collect()))
    }
}

pub(super) fn is_path(flag: &Arg) -> bool {
    is_file(flag)
        || matches!(
            flag.get_value_hint(),
            ValueHint::AnyPath | ValueHint::FilePath | ValueHint::DirPath
        )
}

fn is_file(flag: &Arg) -> bool {
    flag.get_value_names().into_iter().flatten().any(|name| name.as_str().starts_with("FILE"))
}
